import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';

const APPLICATION = fileURLToPath(new URL('stuck-work-program.ts', import.meta.url));
const WORKER_HOST = fileURLToPath(new URL('worker-program.ts', import.meta.url));
const EXITING = 'exiting because of exitOnStuckWork, as the work of election x is still running';
const directory = useDirectory();

async function stuckLeader(...host: string[]) {
  const server = await ApiServer.start();
  onTestFinished(() => server.stop());
  await writeFile(directory('kubeconfig'), server.kubeconfig());
  const program = Program.spawn(
    process.execPath,
    [...host, APPLICATION, directory('kubeconfig'), 'x'],
    {},
  );
  await program.printed(/leads/);
  return { handler: server.handler, program };
}

it('a leader that is stuck in a step-down exits with code 1, and says why in its last line', async () => {
  const { program } = await stuckLeader();
  const { code, errors } = await program.end('SIGTERM');
  expect(code).toBe(1);
  expect(errors.trimEnd().split('\n').at(-1)).toContain(EXITING);
});

it.each([
  ['the main thread', []],
  ['a worker thread', [WORKER_HOST]],
])(
  'a stuck leader in %s warns of its lost term, and ends the process with code 1',
  { tags: 'long' },
  async (_, host) => {
    const { handler, program } = await stuckLeader(...host);
    handler.handle({
      method: 'DELETE',
      url: '/apis/coordination.k8s.io/v1/namespaces/default/leases/x',
      headers: { authorization: `Bearer ${handler.tokens.ofUser('admin')}` },
      body: '',
    });
    const { code, errors } = await program.finished;
    expect(code).toBe(1);
    expect(errors).toContain('lost leadership of election x');
    expect(errors).toContain(EXITING);
  },
);
