import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { useSharedFixture } from '../../support/fixture.ts';

const fixture = useSharedFixture();

/** Prints one line for each start of Node. */
const PRELOAD = `data:text/javascript,${encodeURIComponent(`
  const flag = process.execArgv.find((one) => one.includes('semi-space'));
  process.getBuiltinModule('node:fs').writeSync(1, process.pid + ' ' + flag + '\\n');
`)}`;

/** Runs a sidecar until it listens, and returns its process id and the lines of {@link PRELOAD}. */
async function startsOf(nodeOptions: string): Promise<{ pid: string; starts: string[] }> {
  const { environment, namespace } = fixture();
  const program = Program.start(['sidecar', '-n', namespace, '--port', '0'], {
    ...environment,
    NODE_OPTIONS: `--import=${PRELOAD} ${nodeOptions}`,
  });
  await program.printedToStderr(/listening/);
  program.child.kill('SIGTERM');
  const { code, output } = await program.finished;
  expect(code).toBe(0);
  return { pid: String(program.pid), starts: output.trim().split('\n') };
}

test('the sidecar restarts once with a small young generation, and keeps its process id', async () => {
  const { pid, starts } = await startsOf('');
  expect(starts).toEqual([
    `${pid} undefined`,
    expect.stringMatching(`^${pid} --max-semi-space-size=\\d$`),
  ]);
});

test('the sidecar keeps the size of the young generation that NODE_OPTIONS sets', async () => {
  const { pid, starts } = await startsOf('--max-semi-space-size=16');
  expect(starts).toEqual([`${pid} undefined`]);
});
