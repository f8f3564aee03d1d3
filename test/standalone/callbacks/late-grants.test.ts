import { expect, it, vi } from 'vitest';
import type { Fault } from '../sim/world/network.ts';
import { soleCandidate } from '../support/world/candidates.ts';
import { deleteSessions, on, outcomeOf, TTL } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { RENEW_DEADLINE } from '../support/world/times.ts';
import { World } from '../support/world/world.ts';

const SLOW_RESPONSE = { kind: 'slow', there: 1, back: 500 } as const;

/** A process whose event loop blocks for a TTL when it has acquired this lock. */
function stallingAt(world: World, lock: string) {
  const process = world.process('a', {
    onEvent: (event) => {
      if (event.type === 'acquired' && event.lock === lock) process.host.stall(TTL);
    },
  });
  return process;
}

it('run() does not start its callback if the lock has expired since the grant', async () => {
  const { world, time } = new World();
  const work = vi.fn();
  expect(await time.settled(outcomeOf(stallingAt(world, 'x').lock('x').run(work)))).toBe('LOST');
  expect(work).not.toHaveBeenCalled();
});

it('lockAll() rejects if its locks have expired since the last grant', async () => {
  const { world, time } = new World();
  const acquiring = stallingAt(world, 'y').locks.lockAll(['x', 'y']).acquire();
  expect(await time.settled(outcomeOf(acquiring))).toBe('LOST');
});

it('a try frees a lock that was granted while its session was deleted', async () => {
  const { world, time, a } = await locked();
  await time.advance(TTL / 3 - 200);
  world.injectOnce(on('a', 'create', 'y'), SLOW_RESPONSE, () => deleteSessions(world, a));
  expect(await time.settled(a.tryAcquire('y'))).toBeUndefined();
  expect(world.requestsOn('y')).toEqual(['a create', 'a remove']);
});

it('a grant of one permit does not go to the next caller, who wants three', async () => {
  const { world, time, a, b } = new World();
  const spec = { mode: 'permit', of: 3 } as const;
  world.injectOnce(on('a', 'create', 'x'), SLOW_RESPONSE);
  const first = outcomeOf(a.acquire('x', { timeout: 100 }, spec));
  await time.settled(a.acquire('x', {}, { ...spec, weight: 3 }));
  expect(await first).toBe('TIMEOUT');
  expect(await time.settled(b.tryAcquire('x', {}, spec))).toBeUndefined();
});

/** Pauses a candidate for its `renewDeadline` while its winning write is in flight. */
async function pausedDuringWin(fault: Fault) {
  const { world, time, process, lead } = soleCandidate();
  world.injectOnce(on('a', 'create', 'controller'), fault);
  const leading = lead();
  await time.advance(100);
  await world.pauseFor(process, RENEW_DEADLINE);
  return { process, term: await time.settled(leading) };
}

it('a candidate campaigns again if its term has expired before the response', async () => {
  const { process, term } = await pausedDuringWin(SLOW_RESPONSE);
  expect(process.eventsOf('leadership-lost')).toHaveLength(1);
  expect(term.valid).toBe(true);
});

it('a candidate begins no term for an unconfirmed win that has expired', async () => {
  const { process, term } = await pausedDuringWin({ kind: 'lose-answer', after: 500 });
  expect(process.eventsOf('leading')).toMatchObject([{ fence: term.fence }]);
});
