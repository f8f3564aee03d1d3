import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { childOf, eventually, isAlive } from '../../../harness/process/program.ts';
import { STUBBORN } from './stubborn.ts';

const fixture = useFixture();

/**
 * Whether the process stands still (`T`). A shell that was just starting a program waits for that (`D`), which has
 * been stopped.
 */
function isStopped(id: number): boolean {
  const stat = readFileSync(`/proc/${String(id)}/stat`, 'latin1');
  return /^[TD]/.test(stat.slice(stat.lastIndexOf(')') + 2));
}

test('a command that heeds SIGTERM ends at once when exec was killed', async () => {
  const script = 'trap "echo cleaning; exit" TERM; echo up; while :; do sleep 0.05; done';
  // By the ttl it would end long after this test.
  const program = fixture().start('exec', 'heeds', '--ttl', '3600s', '--', 'sh', '-c', script);
  await program.printed(/up/);
  expect((await program.end('SIGKILL')).output).toBe('up\ncleaning\n');
});

test('a deleted Lease ends the command with SIGTERM, and the exit code says lost', async () => {
  const script = 'trap "echo cleaning; exit 3" TERM; echo up; while :; do sleep 0.05; done';
  const program = fixture().start('exec', 'deleted', '--', 'sh', '-c', script);
  await program.printed(/up/);
  await fixture().deleteLease('deleted');
  const ended = await program.finished;
  // The shell may comment on the end of its own child.
  expect(ended).toMatchObject({ code: 79, output: 'up\ncleaning\n' });
  expect(`\n${ended.errors}`).toMatch(
    /\nleasehold: lock deleted was lost: .*; the command was ended\n$/,
  );
});

test('exec ends the command when the watchdog was killed, and gives the lock back', async () => {
  // The command is killed after a tenth of the TTL.
  const program = fixture().start('exec', 'unwatched', '--ttl', '30s', '--', 'sh', '-c', STUBBORN);
  const [, ...ids] = await program.printed(/pid (\d+) (\d+)\n/);
  const watchdog = childOf(program.pid);
  process.kill(watchdog, 'SIGKILL');
  const ended = await program.finished;
  expect(ended).toMatchObject({ code: 70 });
  expect(ended.errors).toBe('leasehold: the watchdog was killed, so the command was ended\n');
  expect(ids.map(Number).some(isAlive)).toBe(false);
  expect(await fixture().lease('unwatched')).toBeUndefined();
});

test.each([
  // They have process groups of their own.
  ['jobs of a shell', 0, 'set -m; sleep 1000 & echo "pid $!"'],
  [
    'a command whose watchdog could not tell any more that it had started it',
    70,
    'echo "pid $$"; kill -KILL $PPID; while :; do sleep 0.05; done',
  ],
])('exec ends %s', async (what, code, script) => {
  const program = fixture().start('exec', what, '--', 'sh', '-c', script);
  const [, id] = await program.printed(/pid (\d+)/);
  expect(await program.finished).toMatchObject({ code });
  expect(isAlive(Number(id))).toBe(false);
});

test('the watchdog does not end by the signals that are sent to everybody', async () => {
  const script = 'trap "echo cleaning; exit 4" TERM; echo "pid $$"; while :; do sleep 0.05; done';
  const program = fixture().start('exec', 'everybody', '--', 'sh', '-c', script);
  const [, command] = await program.printed(/pid (\d+)/);
  const watchdog = childOf(program.pid);
  for (const id of [watchdog, Number(command), program.pid]) process.kill(id, 'SIGTERM');
  expect(await program.finished).toMatchObject({ code: 4 });
});

test('Ctrl-Z suspends the command too, and it goes on together with exec', async () => {
  const script = 'i=0; while :; do i=$((i+1)); echo "tick $i"; sleep 0.02; done';
  const program = fixture().start('exec', 'suspended', '--', 'sh', '-c', script);
  await program.printed(/tick 3\n/);
  const watchdog = childOf(program.pid);
  const command = childOf(watchdog);
  program.child.kill('SIGTSTP');
  await eventually(
    'the stop of exec and command',
    () => isStopped(program.pid) && isStopped(command),
  );
  const ticks = program.output.split('\n').length;
  program.child.kill('SIGCONT');
  await program.printed(new RegExp(`tick ${String(ticks + 3)}\n`));
  expect(await program.end()).toMatchObject({ code: 143 });
});
