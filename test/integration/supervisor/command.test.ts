import { describe, expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { testForwarding } from '../support/passes-on.ts';

/** Starts a command that uses no locks under `leasehold run`. */
function run(command: readonly string[], environment: Record<string, string> = {}): Program {
  return Program.start(['run', '--', ...command], environment);
}

describe('leasehold run', () => {
  testForwarding((...command) => run(command));

  test('forwards SIGWINCH without exiting itself', async () => {
    const program = run(['sh', '-c', 'trap "exit 9" WINCH; echo up; read -r line']);
    await program.printed(/up/);
    program.child.kill('SIGWINCH');
    expect(await program.finished).toMatchObject({ code: 9, errors: '' });
  });

  test('passes NODE_OPTIONS to the command unchanged', async () => {
    const show = 'console.log(process.env.NODE_OPTIONS, process.env.LEASEHOLD_RUN_NODE_OPTIONS)';
    const program = run([process.execPath, '-e', show], { NODE_OPTIONS: '--stack-trace-limit=7' });
    expect(await program.finished).toMatchObject({
      code: 0,
      output: '--stack-trace-limit=7 undefined\n',
      errors: '',
    });
  });
});
