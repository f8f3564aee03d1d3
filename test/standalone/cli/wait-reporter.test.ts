import { beforeEach, expect, it } from 'vitest';
import { isCi } from '../../../src/cli/commands/exec/wait-messages.ts';
import { WaitReporter } from '../../../src/cli/commands/exec/wait-reporter.ts';
import { runReserve } from '../sim/life/reservation-commands.ts';
import { MINUTE, must, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

let world: World;
let lines: { readonly text: string; readonly at: number }[];

beforeEach(() => {
  world = new World();
  lines = [];
});

/** Starts a wait for lock `x`, and resolves with the time of its grant. */
async function reportedWait(): Promise<number> {
  const { time, d } = world;
  const reporter = new WaitReporter(
    d.context.deps.clock,
    () => d.locks.waitCause('x'),
    ({ text }) => lines.push({ text, at: time.now }),
  );
  await d.acquire('x');
  reporter.stop();
  return time.now;
}

const texts = (): string[] => lines.map(({ text }) => text);

it('names a holder once, however long it holds', async () => {
  await world.time.settled(world.a.acquire('x'));
  void reportedWait();
  await world.time.advance(10 * MINUTE);
  expect(texts()).toEqual([expect.stringMatching(/^held by a-\w+ for \d+ s$/)]);
});

it('reports nothing for a short wait, or after its end', async () => {
  const held = await world.time.settled(world.a.acquire('x'));
  const granted = reportedWait();
  await world.time.advance(4_000);
  await world.time.settled(Promise.all([held.release(), granted]));
  await world.time.advance(10 * MINUTE);
  expect(lines).toEqual([]);
});

it('reports the newest holder a minute after its last line, and a later change without that delay', async () => {
  const { time } = world;
  const first = await time.settled(world.a.acquire('x'));
  const second = world.b.acquire('x');
  await time.advance(1_000);
  const third = world.c.acquire('x');
  await time.advance(1_000);
  void runReserve(world.process('alice', { isReservation: true }), 'x', { owner: 'alice' });
  await time.advance(1_000);
  void outcomeOf(reportedWait());
  for (const held of [first, second]) {
    await time.advance(10_000);
    await time.settled((await held).release());
  }
  await time.advance(5 * MINUTE);
  expect(texts()).toEqual([expect.stringContaining('by a-'), expect.stringContaining('by c-')]);
  expect(must(lines[1]).at - must(lines[0]).at).toBe(MINUTE);
  await time.settled((await third).release());
  await time.advance(2 * MINUTE);
  expect(texts().at(-1)).toContain('held by a reservation of alice');
});

it.each([undefined, 30])(
  'says when a silent holder with the lock-delay %s loses the lock',
  async (lockDelay) => {
    const holder = world.process('runner', { ttl: 300 });
    await world.time.settled(holder.acquire('x', {}, { mode: 'exclusive', lockDelay }));
    const granted = reportedWait();
    await world.time.advance(10_000);
    holder.crash();
    const grantedAt = await world.time.settled(granted, 10 * MINUTE);
    expect(lines).toHaveLength(2);
    const { text, at } = must(lines[1]);
    const [, seconds] = /runner-\w+, which seems dead.* loses the lock in (\d+) s/.exec(text) ?? [];
    expect(Math.abs(at + Number(seconds) * 1_000 - grantedAt)).toBeLessThan(2_000);
  },
);

it('reports that a silent holder renews again', async () => {
  const holder = world.process('runner', { ttl: 300 });
  await world.time.settled(holder.acquire('x'));
  void outcomeOf(reportedWait());
  await world.outage(holder, 3 * MINUTE);
  await world.time.advance(3 * MINUTE);
  expect(texts().map((text) => text.includes('seems dead'))).toEqual([false, true, false]);
});

it('check() reports at once, but not within a minute of a line, and not after stop()', async () => {
  let key = 'first';
  const reporter = new WaitReporter(
    world.d.context.deps.clock,
    () => ({ key, whileWaiting: { text: key }, afterGivingUp: { text: key } }),
    ({ text }) => lines.push({ text, at: world.time.now }),
  );
  reporter.check();
  key = 'second';
  await world.time.advance(MINUTE - 1);
  reporter.check();
  reporter.stop();
  await world.time.advance(MINUTE);
  reporter.check();
  expect(texts()).toEqual(['first']);
});

it.each([
  [{}, false],
  [{ CI: '' }, false],
  [{ CI: 'false' }, false],
  [{ CI: 'true' }, true],
  [{ CI: 'woodpecker' }, true],
])('the environment %j counts as CI: %s', (environment, expected) => {
  expect(isCi(environment)).toBe(expected);
});
