// @module-tag long
import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/index.ts';
import { metadataOf } from '../../../src/protocol/metadata.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { keepExtending } from '../sim/life/contender.ts';
import { Dice } from '../sim/world/dice.ts';
import { MINUTE, must, on, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const ROUND_TRIP_MS = 160;

/** The processes hold equal shares of the permits of `x`. */
async function holding(holders: number, free: number, processes = 1, world = new World()) {
  const { time, a } = world;
  const spec = { mode: 'permit', of: holders + free, weight: 1 } as const;
  const owners = Array.from({ length: processes }, (_, index) => world.process(`p${index}`));
  const holds: Held[] = [];
  while (holds.length < holders) {
    const owner = must(owners[holds.length % processes]);
    holds.push(await time.settled(owner.acquire('x', { atMost: MINUTE }, spec)));
    await time.advance(1_000 / holders);
  }
  await time.advance(2_000);
  /** Milliseconds until the earliest published limit. */
  const publishedLeft = (): number => {
    const { holders } = parseRecord(must(world.store.peek('x')));
    const limits = holders.map((entry) => Date.parse(String(metadataOf(entry)?.until)));
    return Math.min(...limits) - a.host.wall();
  };
  return { world, time, spec, holds, publishedLeft };
}

/** Each hold is extended several times a second. */
async function extending(byMs: number, { holders = 50, free = 5, processes = 1 } = {}) {
  const state = await holding(holders, free, processes);
  const { world, time, holds, publishedLeft } = state;
  world.latency = () => ROUND_TRIP_MS / 2;
  const actor = { world, process: world.a, dice: new Dice(1) };
  for (const held of holds) {
    void keepExtending(actor, held, byMs);
    await time.advance(1_000 / holders);
  }
  await time.advance(2_000);
  const minLeftWithin = async (durationMs: number): Promise<number> => {
    let min = Infinity;
    for (let passed = 0; passed < durationMs; passed += 100) {
      await time.advance(100);
      min = Math.min(min, publishedLeft());
    }
    return min;
  };
  return { ...state, minLeftWithin };
}

/** Queues a waiter for a free permit, and fails each of its writes of the grant. */
async function blockGrant({ world, time, spec }: Awaited<ReturnType<typeof holding>>) {
  const stopping = new AbortController();
  world.injectEach(on('b', 'replace', 'x'), { kind: 'refuse', status: 409 });
  void outcomeOf(world.b.acquire('x', { signal: stopping.signal }, spec));
  await time.runUntil(() => world.queue('x').length > 0, 5_000);
  await time.advance(ROUND_TRIP_MS);
  return stopping;
}

describe.each([MINUTE, 2_000])('beside 50 holders that keep calling extend(%i)', (byMs) => {
  it.each(['acquire', 'tryAcquire'] as const)('%s gets a free permit', async (method) => {
    const { world, time, spec } = await extending(byMs, { processes: 25 });
    for (let call = 0; call < 3; call += 1)
      expect((await time.settled(world.b[method]('x', {}, spec), 5_000))?.valid).toBe(true);
  });

  it('requestRelease and resize succeed', async () => {
    const { world, time, spec } = await extending(byMs, { processes: 25 });
    const semaphore = world.b.locks.semaphore('x', spec.of);
    expect(await time.settled(semaphore.requestRelease(), 5_000)).toBe(50);
    expect(await time.settled(outcomeOf(semaphore.resize(70)), 5_000)).toBe('done');
  });
});

describe('16 holds of one process', () => {
  /** Extends all holds, and returns the writes and reads of the record until their limits are due. */
  async function extendAll({ world, holds }: Awaited<ReturnType<typeof holding>>) {
    for (const held of holds) held.extend('10m');
    const sent = await world.sentWithin(2_000);
    return sent.filter(({ name }) => name === 'x');
  }

  it('publish their limits in one request', async () => {
    const state = await holding(16, 0);
    expect(await extendAll(state)).toHaveLength(1);
    expect(state.publishedLeft()).toBeGreaterThan(9 * MINUTE);
  });

  it('publish their limits in one patch without a watch too', async () => {
    const world = new World();
    world.injectEach(on('p0', 'watch'), { kind: 'refuse', status: 503 });
    const state = await holding(16, 0, 1, world);
    expect((await extendAll(state)).filter(on('p0', 'patch'))).toHaveLength(1);
    expect(state.publishedLeft()).toBeGreaterThan(9 * MINUTE);
  });

  it('publish their limits although the release of one overtakes that request', async () => {
    const state = await holding(16, 0);
    const { world, time, holds, publishedLeft } = state;
    world.latency = () => 1;
    const stop = world.inject(({ name }) => {
      if (name !== 'x') return undefined;
      stop();
      queueMicrotask(() => void holds[5]?.release());
      return { kind: 'slow', there: 50, back: 1 };
    });
    expect((await extendAll(state)).length).toBeLessThan(holds.length);
    await time.advance(100);
    expect(world.holders('x')).toHaveLength(15);
    expect(publishedLeft()).toBeGreaterThan(9 * MINUTE);
  });
});

describe('while a grant is due', () => {
  it('40 holders publish a growing limit less often, with a lag of at most 7 s', async () => {
    const state = await extending(MINUTE, { holders: 40 });
    const stopping = await blockGrant(state);
    const lagMs = MINUTE - (await state.minLeftWithin(10_000));
    expect(lagMs).toBeGreaterThan(4_000);
    // The limit is up to one step of the work old when it is sent.
    expect(lagMs).toBeLessThan(7_000 + 500);
    stopping.abort();
    await state.time.advance(1_500);
    expect(MINUTE - (await state.minLeftWithin(3_000))).toBeLessThan(2_000 + 500);
  });

  it.each([2_000, 5_000])('no limit of extend(%i) passes before its update', async (byMs) => {
    const state = await extending(byMs);
    await blockGrant(state);
    expect(await state.minLeftWithin(8_000)).toBeGreaterThan(0);
  });

  it('a shorter limit is published within a second, also if a longer one was pending', async () => {
    const state = await holding(50, 5);
    const { world, time, holds, publishedLeft } = state;
    world.latency = () => 20;
    await blockGrant(state);
    holds[0]?.extend('10m');
    await time.advance(500);
    holds[0]?.extend('20s');
    await time.advance(1_000);
    expect(publishedLeft()).toBeCloseTo(19_000, -1);
  });
});

it('a waiter for which no permit is free does not delay the published limits', async () => {
  const { world, spec, minLeftWithin } = await extending(MINUTE, { free: 0 });
  void world.b.acquire('x', {}, spec);
  expect(MINUTE - (await minLeftWithin(6_000))).toBeLessThan(2_000 + 500);
  expect(world.queue('x')).toHaveLength(1);
});
