import { describe, expect, it } from 'vitest';
import { MINUTE, TTL, must, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

/** The time that the protocol allows for starting the observation, revoking and settling. */
const REACTION_MS = 8_000;

/** Process 0 holds lock `x`. The others wait in order, and release the lock as soon as they get it. */
async function queueOf(length: number, ttl: number) {
  const { world, time } = new World();
  const processes = Array.from({ length }, (_, index) =>
    world.process(`p${index}`, { ttl: ttl / 1_000 }),
  );
  const held = await time.settled(must(processes[0]).acquire('x'));
  const turns: Promise<string>[] = [];
  for (const process of processes.slice(1)) {
    turns.push(outcomeOf(process.acquire('x').then((own) => own.release())));
    await time.advance(30);
  }
  return { world, time, processes, held, lastTurn: must(turns.at(-1)) };
}

describe.each([
  [TTL, 6_500],
  [5 * MINUTE, 26_000],
])('with a TTL of %i ms, one TTL pays for the deaths of', { tags: 'long' }, (ttl, overdueMs) => {
  it.each([
    ['the holder and scattered waiters', [0, 5, 9, 10, 11], 0],
    ['scattered waiters behind a live holder', [2, 7, 12], 0],
    ['the holder and the first three waiters', [0, 1, 2, 3], 0],
    ['everybody but the last waiter', [...Array(13).keys()], overdueMs],
  ])('%s', async (_, dead, extraMs) => {
    const { time, processes, held, lastTurn } = await queueOf(14, ttl);
    for (const index of dead) must(processes[index]).crash();
    if (!dead.includes(0)) void held.release();
    expect(await time.settled(lastTurn, ttl + REACTION_MS + extraMs)).toBe('done');
  });
});

it('a waiter observes only the holder and three waiters, even if nobody can renew', async () => {
  const { world, time } = await queueOf(10, MINUTE);
  await time.advance(15_000);
  world.injectEach(({ verb }) => verb === 'replace', { kind: 'unsent' });
  await time.advance(15_000);
  const watched = world.requests
    .filter(({ process, verb }) => process === 'p9' && verb === 'watch')
    .map(({ name }) => name.split('-')[0]);
  expect(watched.sort()).toEqual(['p0', 'p6', 'p7', 'p8', 'x']);
});
