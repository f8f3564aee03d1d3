import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { Child } from '../../../harness/process/child.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';

const folder = useDirectory();

function startChild(kind: string) {
  const program = fileURLToPath(new URL(`../../../demo/${kind}.ts`, import.meta.url));
  const settings = { kubeconfig: folder('kubeconfig'), seed: 1, ttlSeconds: 3 };
  const child = new Child(kind, program, settings, () => undefined);
  onTestFinished(() => child.kill());
  return child;
}

it.each(['worker', 'lock-server'])(
  'a %s of the demo waits for an API server that does not respond at its start',
  async (kind) => {
    const port = await freePort();
    const earlier = await ApiServer.start({ port });
    await writeFile(folder('kubeconfig'), earlier.kubeconfig());
    await earlier.stop();
    const unresponsive = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
    const child = startChild(kind);
    await once(unresponsive, 'connection');
    await once(unresponsive.close(), 'close');
    const server = await ApiServer.start({ port, state: earlier.state() });
    onTestFinished(() => server.stop());
    const written = Promise.withResolvers<string>();
    server.handler.store.subscribe(({ storage }) => written.resolve(storage));
    expect(await Promise.race([written.promise, child.died])).toBe('leases');
  },
);

it('a child of the demo reports an error of leasehold without a stack trace', async () => {
  await writeFile(folder('kubeconfig'), 'clusters: []');
  const { code, errors } = await startChild('lock-server').died;
  expect([code, errors.trim().split('\n')]).toEqual([1, [expect.stringContaining('kubeconfig')]]);
});
