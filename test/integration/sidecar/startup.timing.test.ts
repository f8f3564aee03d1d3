import { readFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { CLEAR, FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

test('a sidecar without a role exits, although the denial takes longer than 2 s', async () => {
  const { cluster, namespace, file } = fixture();
  const url = new URL(cluster.url);
  const proxy = await FaultProxy.start([Number(url.port)]);
  onTestFinished(() => proxy.close());
  // The first response takes two round trips, and the denial at least ten.
  proxy.set(CLEAR, { ...CLEAR, latency: 250 });
  url.port = String(proxy.port);
  const direct = await readFile(await fixture().user('no-role', []), 'utf8');
  const kubeconfig = await file(direct.replace(cluster.url, url.origin));
  const program = Program.start(
    ['sidecar', '--port', '0', '-n', namespace, '--kubeconfig', kubeconfig],
    { KUBERNETES_SERVICE_HOST: url.hostname, KUBERNETES_SERVICE_PORT: url.port },
  );
  const [outcome] = await program.printedToStderr(/not permitted to|listening at/);
  expect(outcome).toBe('not permitted to');
  expect(await program.finished).toMatchObject({ code: 77 });
});
