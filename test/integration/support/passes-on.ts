import { expect, test } from 'vitest';
import type { Program } from '../../../harness/process/program.ts';
import { hasControllingTerminal } from '../../../src/supervisor/hangup.ts';

/** If the tests run in a terminal, their programs are fully redirected jobs, whose command a shell starts with SIGHUP ignored. */
const ignoresHangup = hasControllingTerminal();

/**
 * Defines the tests that `leasehold exec` and `leasehold run` share. Both commands must forward stdio, signals and exit
 * codes unchanged.
 */
export function testForwarding(start: (...command: readonly string[]) => Program): void {
  test('forwards the exit code, stdin, stdout and stderr', async () => {
    const program = start('sh', '-c', 'cat; echo bad >&2; exit 7');
    program.child.stdin?.end('what came in\n');
    expect(await program.finished).toEqual({
      code: 7,
      signal: null,
      output: 'what came in\n',
      errors: 'bad\n',
    });
  });

  test.each([
    ['SIGTERM', 143],
    ...(ignoresHangup ? [] : ([['SIGHUP', 129]] as const)),
    ['SIGQUIT', 131],
    ['SIGUSR1', 138],
    ['SIGUSR2', 140],
  ] as const)(
    'forwards %s, and exits with %i if the signal kills the command',
    async (signal, code) => {
      const program = start('sh', '-c', 'ulimit -c 0; echo up; exec sleep 1000');
      await program.printed(/up/);
      const ended = await program.end(signal);
      expect(ended).toMatchObject({ code, signal: null });
      expect(ended.errors.replace(/^leasehold: the command was terminated: waiting .*\n/, '')).toBe(
        '',
      );
    },
  );

  test('forwards SIGINT, and dies of it if the command does', async () => {
    const program = start('sh', '-c', 'echo up; exec sleep 1000');
    await program.printed(/up/);
    expect(await program.end('SIGINT')).toMatchObject({ signal: 'SIGINT', errors: '' });
  });

  test('exits with 127 or 126, like a shell, if the command is missing or not executable', async () => {
    expect(await start('no-such-command').finished).toMatchObject({
      code: 127,
      errors: ignoresHangup
        ? (expect.stringContaining('no-such-command') as string)
        : 'leasehold: no-such-command: command not found\n',
    });
    expect(await start('/etc/passwd').finished).toMatchObject({ code: 126 });
    expect(await start('/etc/passwd/x').finished).toMatchObject({ code: 126 });
  });
}
