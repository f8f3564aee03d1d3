import { describe, expect, it } from 'vitest';
import { metadataOf } from '../../../src/protocol/metadata.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { FAULTS, MINUTE, must, on } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

/** Semaphore `x` with one process for each permit. `held` belongs to the first one, `p0`. */
async function fullSemaphore(permits: number) {
  const { world, time } = new World();
  const spec = { mode: 'permit', of: permits, weight: 1 } as const;
  const holds = [];
  for (let index = 0; index < permits; index += 1) {
    const lock = world.process(`p${index}`, { ttl: 120 }).lock('x', spec);
    holds.push(await time.settled(lock.acquire({ atMost: '1m' })));
  }
  await time.advance(3_000);
  /** Milliseconds until the limit that the process has published. */
  const publishedLeft = (index = 0): number => {
    const { name, host } = must(world.processes[index]);
    const { holders } = parseRecord(must(world.store.peek('x')));
    const entry = must(holders.find(({ session }) => session.startsWith(`${name}-`)));
    return Date.parse(String(metadataOf(entry)?.until)) - host.wall();
  };
  return { world, time, spec, holds, held: must(holds[0]), publishedLeft };
}

describe('the limit that extend() publishes', () => {
  it(
    'costs each of 20 holders one write a second and no read, and follows within 2 s',
    { tags: 'long' },
    async () => {
      const { world, time, holds, publishedLeft } = await fullSemaphore(20);
      world.latency = () => 25;
      const before = world.requests.length;
      for (let step = 0; step < 20; step += 1) {
        for (const held of holds) held.extend('1m');
        await time.advance(500);
      }
      const sent = world.requestsOn('x', before);
      expect(sent.filter((one) => !one.endsWith('patch'))).toEqual([]);
      expect(sent.length).toBeLessThanOrEqual(20 * 10);
      await time.advance(1_500);
      for (const index of holds.keys())
        expect(publishedLeft(index)).toBeCloseTo(MINUTE - 2_000, -1);
    },
  );

  it.each([1, 3])('becomes right after an outage, with %i holders', async (permits) => {
    const { world, time, held, publishedLeft } = await fullSemaphore(permits);
    const heal = world.injectEach(() => true, { kind: 'fail', status: 503, done: false });
    for (const limit of ['5m', '10m'] as const) {
      held.extend(limit);
      await time.advance(20_000);
    }
    heal();
    await time.advance(3_000);
    expect(publishedLeft()).toBeCloseTo(10 * MINUTE - 23_000, -1);
  });

  it.each(FAULTS)('becomes right after a fault: %j', async (fault) => {
    const { world, time, held, publishedLeft } = await fullSemaphore(2);
    world.injectOnce(on('p0', 'patch', 'x'), fault);
    held.extend('10m');
    await time.advance(10_000);
    expect(publishedLeft()).toBeCloseTo(10 * MINUTE - 10_000, -1);
  });

  it('is not reverted by a late patch', async () => {
    const { world, time, held, publishedLeft } = await fullSemaphore(2);
    world.injectOnce(on('p0', 'patch', 'x'), { kind: 'late', after: 10, lands: 8_000 });
    held.extend('5m');
    await time.advance(2_000);
    held.extend('10m');
    await time.advance(10_000);
    expect(publishedLeft()).toBeCloseTo(10 * MINUTE - 10_000, -1);
  });

  it('does not restore a released entry by a late patch', async () => {
    const { world, time, spec, held } = await fullSemaphore(2);
    const waiting = world.a.lock('x', spec).acquire();
    world.injectOnce(on('p0', 'patch', 'x'), { kind: 'late', after: 10, lands: 5_000 });
    held.extend('5m');
    await time.advance(2_000);
    await time.settled(Promise.all([held.release(), waiting]));
    await time.advance(5_000);
    expect(world.holders('x')).toHaveLength(2);
  });

  it.each([
    ['denied by a webhook', { kind: 'refuse', status: 400 } as const, ['p0 patch']],
    ['invalid', { kind: 'refuse', status: 422 } as const, ['p0 patch', 'p0 get', 'p0 replace']],
  ])('is not retried if the write is %s', async (_, fault, expected) => {
    const { world, time, held } = await fullSemaphore(2);
    world.injectEach(({ name, verb }) => name === 'x' && verb !== 'get', fault);
    const before = world.requests.length;
    held.extend('5m');
    await time.advance(20_000);
    expect(world.requestsOn('x', before)).toEqual(expected);
    expect(held.valid).toBe(true);
  });
});
