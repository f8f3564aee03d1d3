import { describe, expect, it } from 'vitest';
import type { Fault } from '../sim/world/network.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { MINUTE, on, rejection } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const add = (process: VirtualProcess, options = {}) => process.shared.counter('x').add(1, options);
const processesOf = (world: World, length: number) =>
  Array.from({ length }, (_, index) => world.process(`p${index}`));

describe.each([
  ['counter', (process: VirtualProcess) => add(process)],
  [
    'latch',
    (process: VirtualProcess, count: number) => process.shared.latch('x', { count }).countDown(),
  ],
  [
    'barrier',
    (process: VirtualProcess, parties: number) => process.shared.barrier('x', { parties }).arrive(),
  ],
])('simultaneous calls of a %s', (_, call) => {
  async function run(count: number, roundTripMs: number): Promise<World> {
    const world = new World();
    world.latency = () => roundTripMs / 2;
    const calls = processesOf(world, count).map((process) => call(process, count));
    await world.time.settled(Promise.all(calls), 10 * MINUTE);
    return world;
  }

  it(
    'cost each of 60 processes at most 15 writes, with round trips of 500 ms',
    { tags: 'long' },
    async () => {
      const world = await run(60, 500);
      const writes = world.requestsOn('x').filter((one) => one.endsWith('replace'));
      expect(writes.length / 60).toBeLessThanOrEqual(15);
    },
  );

  it.each([5, 50, 2_000])(
    'have only the ordinary backoff for 10 processes, with round trips of %i ms',
    async (roundTripMs) => {
      const world = await run(10, roundTripMs);
      const excesses = world.processes.flatMap(({ name }) => {
        const sent = world.requests.filter((one) => one.process === name && one.name === 'x');
        const backoffs = sent.flatMap(({ at, result }, index) =>
          result?.status === 409 ? [(sent[index + 1]?.at ?? Infinity) - at - roundTripMs] : [],
        );
        return backoffs.map((ms, index) => ms - Math.min(500, 2 ** index));
      });
      expect(excesses.length).toBeGreaterThan(9);
      expect(Math.max(...excesses)).toBeLessThanOrEqual(0);
    },
  );
});

describe('the backoff for a crowd', () => {
  const SLOW: Fault = { kind: 'slow', there: 1_000, back: 0 };
  /** Exceeds the ordinary backoff, a read and a write. */
  const PROMPT_MS = 50;

  /** Lets 20 processes overtake a write of `a`, and one its retry. Returns when that retry has conflicted, after 2 s. */
  async function overtaken(options = {}, between: readonly Fault[] = []) {
    const { world, time, a, b } = new World();
    await time.settled(add(b));
    const faults = [SLOW, ...between, SLOW];
    const isWrite = on('a', 'replace', 'x');
    world.inject((request) => (isWrite(request) ? faults.shift() : undefined));
    const adding = add(a, options);
    await time.advance(10);
    for (const process of processesOf(world, 20)) await time.settled(add(process));
    await time.runUntil(() => faults.length === 0, 2_000);
    await time.settled(add(b));
    await time.advance(1_010);
    return { world, time, a, adding };
  }

  it('delays a call for at most 10 s', async () => {
    const { world, adding } = await overtaken();
    const { value, took } = await world.timed(adding, 10_000 + PROMPT_MS);
    expect(value).toBe(23);
    expect(took).toBeGreaterThan(1_000);
  });

  it('ends when half of the timeout has passed', async () => {
    const { time, adding } = await overtaken({ timeout: '5s' });
    expect(await time.settled(adding, 500 + PROMPT_MS)).toBe(23);
  });

  it('ends in time for a later call with a short timeout', async () => {
    const { time, a } = await overtaken();
    expect(await time.settled(add(a, { timeout: '100ms' }))).toBe(24);
  });

  it('ends when the caller aborts, and adds nothing', async () => {
    const stop = new AbortController();
    const { time, a, adding } = await overtaken({ signal: stop.signal });
    stop.abort();
    expect(await rejection(adding)).toMatchObject({ code: 'ABORTED' });
    expect(await time.settled(add(a), PROMPT_MS)).toBe(23);
  });

  it('ends when the client closes', async () => {
    const { time, a, adding } = await overtaken();
    const error = rejection(adding);
    await time.settled(a.close(), PROMPT_MS);
    expect(await error).toMatchObject({ code: 'CLOSED' });
    expect(a.host.timers).toBe(0);
  });

  it('does not delay the read after a write in doubt', async () => {
    const { time, adding } = await overtaken({}, [{ kind: 'late', after: 10, lands: 500 }]);
    expect(await time.settled(adding, PROMPT_MS)).toBe(23);
  });
});
