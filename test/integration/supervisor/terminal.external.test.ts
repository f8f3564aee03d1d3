import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { useFixture } from '../../support/fixture.ts';
import { MAIN, Program, childOf, eventually, isAlive } from '../../../harness/process/program.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

const fixture = useFixture();
const ECHO = 'echo up; while read line; do echo "got $line"; done';

function start(lock: string, script: string): Program {
  const { namespace, environment } = fixture();
  const words = ['exec', lock, '-n', namespace, '--ttl', LONG_TTL, '--', 'sh', '-c', script];
  return Program.startInTerminal(words, environment);
}

async function typeThrough(program: Program): Promise<void> {
  await program.printed(/up/);
  program.write('\u001a');
  program.write('words\r');
  await program.printed(/got words/);
  program.write('\u0004');
  expect(await program.finished).toMatchObject({ code: 0 });
}

needs(TERMINAL).describe('leasehold exec in a terminal', () => {
  test('gives the terminal to the command, so that only the command receives Ctrl-C', async () => {
    const script =
      'trap "echo interrupted; exit 5" INT; test -t 0 && test -t 1 && echo up; read line';
    const program = start('ctrl-c', script);
    await program.printed(/up/);
    const next = start('ctrl-c', 'echo next');
    await next.printed(/^leasehold: lock ctrl-c is taken: waiting for it/);
    await program.press('\u0003');
    expect(await program.finished).toMatchObject({ code: 5 });
    expect(program.output.match(/interrupted/g)).toHaveLength(1);
    await next.printed(/next/);
  });

  test('waits for the cleanup of a tool after SIGTERM has killed its script', async () => {
    const finish = await fixture().file('');
    const cleanup = `while [ -e ${finish} ]; do sleep 0.05; done; echo cleaned; exit`;
    const program = start(
      'cancelled',
      `(trap '${cleanup}' TERM; echo up; while :; do sleep 0.05; done); true`,
    );
    await program.printed(/up/);
    process.kill(childOf(program.pid), 'SIGTERM');
    await program.printed(/waiting up to 25 s for sh/);
    await rm(finish);
    expect(await program.finished).toMatchObject({ code: 143 });
    expect(program.output).toContain('cleaned');
  });

  test('runs the command in a separate foreground process group, so that the command can read input', async () => {
    const script =
      'set -- $(cat /proc/$$/stat); echo "leader $(($1 == $5)) foreground $(($5 == $8))"; read line; echo "got $line"';
    const program = start('reads', script);
    await program.printed(/leader 1 foreground 1/);
    program.write('words\r');
    await program.printed(/got words/);
    expect(await program.finished).toMatchObject({ code: 0 });
  });

  // A shell with job control runs each job in its own process group.
  test.each([
    ['the command', 'echo "pid $$"; exec sleep 1000'],
    ['jobs of a shell', 'set -m; sleep 1000 & echo "pid $!"; wait'],
  ])('kills %s when the Lease is deleted', async (what, script) => {
    const program = start(what, script);
    const [, id] = await program.printed(/pid (\d+)/);
    await fixture().deleteLease(leaseName(what).lease);
    expect(await program.finished).toMatchObject({ code: 79 });
    expect(isAlive(Number(id))).toBe(false);
  });

  test('ignores Ctrl-Z if there is no shell that could resume the command', async () => {
    await typeThrough(start('ctrl-z', ECHO));
  });

  test('ignores Ctrl-Z if no shell could resume the parent process either', async () => {
    const { namespace, environment } = fixture();
    const words = ['exec', 'ctrl-z-in-script', '-n', namespace, '--', 'sh', '-c', ECHO];
    const within = ['run', '--', process.execPath, MAIN, ...words];
    await typeThrough(Program.startInTerminal(within, environment));
  });

  test('returns the terminal to the shell on Ctrl-Z, and resumes the command on fg', async () => {
    const { namespace, environment } = fixture();
    const shell = Program.spawn('script', ['-qefc', 'exec sh -i', '/dev/null'], {
      ...environment,
      SHELL: '/bin/sh',
    });
    shell.write(`${process.execPath} ${MAIN} exec job -n ${namespace} -- sh -c '${ECHO}'\r`);
    await shell.printed(/up\r/);
    shell.write('\u001a');
    await shell.printed(/Stopped/);
    shell.write('fg\r');
    shell.write('words\r');
    await shell.printed(/got words/);
    shell.write('\u0004');
    shell.write('exit 3\r');
    expect(await shell.finished).toMatchObject({ code: 3 });
  });

  test('kills the command when the terminal is closed', async () => {
    const program = start('closed', 'echo "pid $$"; exec sleep 1000');
    const [, id] = await program.printed(/pid (\d+)/);
    program.child.kill('SIGKILL');
    await eventually('the end of the command', () => !isAlive(Number(id)));
    await eventually('the release', async () => (await fixture().lease('closed')) === undefined);
  });
});

needs(TERMINAL).describe('in a terminal, leasehold', () => {
  test('`release --force` asks for confirmation, and accepts only yes', async () => {
    const { namespace, environment } = fixture();
    const program = fixture().start('exec', 'asked', '--', 'sh', '-c', ECHO);
    await program.printed(/up/);
    const words = ['release', 'asked', '-n', namespace, '--force'];
    for (const answer of ['n', '', 'yesterday', '\u0004']) {
      const asked = Program.startInTerminal(words, environment);
      await asked.printed(/Take the lock from this holder\? \[y\/N\]/);
      asked.write(answer === '\u0004' ? answer : `${answer}\r`);
      expect(await asked.finished).toMatchObject({ code: 80 });
      expect(asked.output).toMatch(/nothing was changed\s*$/);
    }
    const interrupted = Program.startInTerminal(words, environment);
    await interrupted.printed(/\[y\/N\]/);
    interrupted.write('\u0003');
    expect(await interrupted.finished).toMatchObject({ code: 130 });
    const asked = Program.startInTerminal(words, environment);
    await asked.printed(/\[y\/N\]/);
    asked.write('y\r');
    expect(await asked.finished).toMatchObject({ code: 0 });
    expect(await program.finished).toMatchObject({ code: 79 });
  });

  test('`ls` prints colours unless NO_COLOR is set', async () => {
    const { namespace, environment } = fixture();
    const labels = { 'leasehold.dev/role': 'lock' };
    const annotations = { 'holder.leasehold.dev/x-1': 'garbled' };
    await fixture().create({ metadata: { name: 'blocked', labels, annotations } });
    const inTerminal = async (variables: Record<string, string>): Promise<string> => {
      const all = { ...environment, TERM: 'xterm', ...variables };
      const { output } = await Program.startInTerminal(['ls', '-n', namespace], all).finished;
      return output;
    };
    expect(await inTerminal({ NO_COLOR: '' })).toContain('\u001b[31munreadable');
    const plain = await inTerminal({ NO_COLOR: '1' });
    expect(plain).toContain('unreadable');
    expect(plain).not.toContain('\u001b');
  });

  test('`run` gives the terminal to its command, and the command receives Ctrl-C only once', async () => {
    const script =
      'trap "echo interrupted" INT; echo up; while ! read -r line; do :; done; echo "$line"; exit 5';
    const program = Program.startInTerminal(['run', '--', 'sh', '-c', script], {});
    await program.printed(/up/);
    await program.press('\x03');
    await program.printed(/interrupted/);
    program.write('typed\n');
    const { code, output } = await program.finished;
    expect(code).toBe(5);
    expect(output).toMatch(/typed/);
    expect(output.match(/interrupted/g)).toHaveLength(1);
  });
});
