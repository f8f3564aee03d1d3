import { describe, expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { passesOn } from './passes-on.ts';

/** Starts a command under `leasehold run`, which has no locks. */
function run(command: readonly string[], environment: Record<string, string> = {}): Program {
  return Program.start(['run', '--', ...command], environment);
}

describe('leasehold run is as good as its command', () => {
  passesOn((...command) => run(command));

  test('passes on SIGWINCH, which ends nothing by itself', async () => {
    const program = run(['sh', '-c', 'trap "exit 9" WINCH; echo up; read -r line']);
    await program.printed(/up/);
    program.child.kill('SIGWINCH');
    expect(await program.finished).toMatchObject({ code: 9, errors: '' });
  });

  test('gives it the options of Node that are meant for it', async () => {
    const show = 'console.log(process.env.NODE_OPTIONS, process.env.LEASEHOLD_RUN_NODE_OPTIONS)';
    const program = run([process.execPath, '-e', show], { NODE_OPTIONS: '--stack-trace-limit=7' });
    expect(await program.finished).toMatchObject({
      code: 0,
      output: '--stack-trace-limit=7 undefined\n',
      errors: '',
    });
  });
});
