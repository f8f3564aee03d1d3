/** Tests of the watchdog of `leasehold exec` and `leasehold elect` in which a TTL expires in real time. */
import { expect, onTestFinished, test } from 'vitest';
import { monotonic } from '../../cluster/chaos/history.ts';
import { StallWatch, stalledWithin } from '../../cluster/chaos/stalls.ts';
import { useFixture } from '../../support/fixture.ts';
import {
  MAIN,
  childOf,
  eventually,
  isAlive,
  printIfAliveCommand,
  type Program,
} from '../../../harness/process/program.ts';
import { STUBBORN } from '../support/stubborn.ts';

const fixture = useFixture();
const TTL_MS = 15_000;
/**
 * The TTL for tests that wait until a session expires. The TTL is still long enough for a holder to survive a
 * two-second stall.
 */
const SHORT_TTL_MS = 6_000;

/**
 * Acquires the lock with `leasehold exec`, and runs a command that ignores SIGTERM. Resolves with the PIDs of the
 * command and its child.
 */
async function startStubborn(
  lock: string,
  ttlMs = TTL_MS,
): Promise<{ program: Program; ids: number[] }> {
  const ttl = `${ttlMs}ms`;
  const program = fixture().start('exec', lock, '--ttl', ttl, '--', 'sh', '-c', STUBBORN);
  const [, command, child] = await program.printed(/pid (\d+) (\d+)\n/);
  return { program, ids: [Number(command), Number(child)] };
}

/** When the session that holds the lock was last renewed: milliseconds since the epoch. */
async function lastRenewal(lock: string): Promise<number> {
  const session = (await fixture().lease(lock))?.spec?.holderIdentity ?? '';
  return Date.parse((await fixture().lease(session))?.spec?.renewTime ?? '');
}

const allGone = (ids: readonly number[]) => (): boolean => !ids.some(isAlive);

test('given a killed exec process, the command and its children are killed within the TTL', async () => {
  const { program, ids } = await startStubborn('killed');
  const watch = new StallWatch();
  onTestFinished(() => watch.stop());
  const killed = monotonic();
  program.child.kill('SIGKILL');
  // Read this first, because the watchdog deletes the session after the crash delay.
  const renewedAt = await lastRenewal('killed');
  await eventually('the end of the command', allGone(ids));
  const gone = Date.now();
  // Subtract stalls of the machine, during which the test cannot observe the exit.
  const stalled = stalledWithin(watch.stalls, killed, monotonic());
  // `exec` is dead, so the renewal time in its session Lease is final. The command must have exited within one TTL of
  // that time.
  expect(gone - stalled - renewedAt).toBeLessThan(TTL_MS);
  expect((await program.finished).errors).toMatch(
    /^leasehold: the leasehold process has died .*\n$/,
  );
});

test('given an exec process suspended by SIGSTOP, the command is killed before another process gets the lock', async () => {
  const { program, ids } = await startStubborn('stopped', SHORT_TTL_MS);
  const probe = `${ids.map(printIfAliveCommand).join('; ')}; echo mine`;
  const next = fixture().start('exec', 'stopped', '--', 'sh', '-c', probe);
  program.child.kill('SIGSTOP');
  await eventually('the end of the command', allGone(ids));
  expect(await next.finished).toMatchObject({ code: 0, output: 'mine\n' });
  program.child.kill('SIGCONT');
  const ended = await program.finished;
  expect(ended.code).toBe(79);
  expect(ended.errors).toMatch(/^leasehold: .*; the command was ended\n$/);
});

test.each([
  ['exec', 'watchdog'],
  ['exec', 'leasehold'],
  ['elect', 'watchdog'],
  ['elect', 'leasehold'],
] as const)(
  '%s does not run the SIGTERM handler of a command that was frozen until after a takeover (%s wakes up first)',
  async (verb, first) => {
    const ttl = `${SHORT_TTL_MS}ms`;
    const times = {
      exec: ['--ttl', ttl],
      elect: ['--lease-duration', ttl, '--renew-deadline', '5s', '--retry-period', '500ms'],
    }[verb];
    const start = (script: string): Program =>
      fixture().start(verb, 'frozen', ...times, '--', 'sh', '-c', script);
    const holder = start('trap "echo late write" TERM; echo "pid $$"; read line');
    const [line, pid] = await holder.printed(/pid (\d+)\n/);
    const ids = { leasehold: holder.pid, watchdog: childOf(holder.pid), command: Number(pid) };
    for (const id of Object.values(ids)) process.kill(id, 'SIGSTOP');
    const next = start('echo mine; read line');
    await next.printed(/mine/);
    process.kill(ids[first], 'SIGCONT');
    await eventually('the end of the command', allGone([ids.command]));
    holder.child.kill('SIGCONT');
    await holder.printedToStderr(/the command was ended/);
    expect((await holder.killAll()).output).toBe(line);
    await next.goOn();
  },
);

test.each([false, true])(
  'deleting the Lease kills a command that ignores SIGTERM (watchdog stopped: %s)',
  async (isStuck) => {
    const lock = `stubborn-${String(isStuck)}`;
    const { program, ids } = await startStubborn(lock, SHORT_TTL_MS);
    const watchdog = childOf(program.pid);
    if (isStuck) process.kill(watchdog, 'SIGSTOP');
    await fixture().deleteLease(lock);
    expect(await program.finished).toMatchObject({ code: 79 });
    expect(ids.some(isAlive)).toBe(false);
  },
);

/**
 * Starts two nested `leasehold exec` calls, whose innermost command ignores SIGTERM. Also starts a waiter for the outer
 * lock. When the waiter gets the lock, it prints whether the innermost command is still running.
 */
async function startNested(
  lock: string,
): Promise<{ outer: Program; inner: number; next: Program }> {
  const within = ['exec', `${lock}-inner`, '-n', fixture().namespace, '--ttl', '60s'];
  const words = [process.execPath, MAIN, ...within, '--', 'sh', '-c', STUBBORN];
  const outer = fixture().start('exec', lock, '--ttl', '6s', '--', ...words);
  const [, ...ids] = await outer.printed(/pid (\d+) (\d+)\n/);
  const watchdog = childOf(outer.pid);
  const inner = childOf(watchdog);
  const probe = `${ids.map(Number).map(printIfAliveCommand).join('; ')}; echo mine`;
  return { outer, inner, next: fixture().start('exec', lock, '--', 'sh', '-c', probe) };
}

test('a command under nested locks is killed before another process gets the outer lock', async () => {
  const { outer, next } = await startNested('outer');
  outer.child.kill('SIGKILL');
  expect(await next.finished).toMatchObject({ code: 0, output: 'mine\n' });
});

test('given nested exec calls and a killed inner exec, the outer lock stays held until the command has exited', async () => {
  const { inner, next } = await startNested('outlived');
  const watchdog = childOf(inner);
  process.kill(watchdog, 'SIGSTOP');
  process.kill(inner, 'SIGKILL');
  expect(await next.finished).toMatchObject({ code: 0, output: 'mine\n' });
});

test('--try eventually gets the lock of a killed holder, even if the lock has no waiters', async () => {
  const { program, ids } = await startStubborn('abandoned', SHORT_TTL_MS);
  await program.killAll();
  await eventually('the end of the command', allGone(ids));
  const first = await fixture().run('exec', 'abandoned', '--try', '--', 'echo', 'mine');
  expect([0, 75]).toContain(first.code);
  await eventually('a try that succeeds', async () => {
    const next = await fixture().run('exec', 'abandoned', '--try', '--', 'echo', 'mine');
    expect([0, 75]).toContain(next.code);
    return next.code === 0 && next.output === 'mine\n';
  });
  expect(await fixture().lease('abandoned')).toBeUndefined();
});
