import { describe, expect, it } from 'vitest';
import { World } from '../support/world/world.ts';
import { contended, locked } from '../support/world/locked.ts';

describe('a free lock', () => {
  it('costs one CREATE and one DELETE, and leaves no Lease behind', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.acquire('invoices'));
    expect(held.valid).toBe(true);
    expect(held.name).toBe('invoices');
    expect(world.holders('invoices')).toHaveLength(1);
    await time.settled(held.release());
    expect(held.valid).toBe(false);
    expect(world.requestsOn('invoices')).toEqual(['a create', 'a remove']);
    expect(world.store.peek('invoices')).toBeUndefined();
    await world.closeAll(a);
  });
});

describe('a contended lock', () => {
  it('costs a waiter a failed CREATE, a watch and a PATCH, and costs the holder one PUT to hand over', async () => {
    const { world, time, b, held } = await locked();
    const waiting = b.acquire('x');
    await time.runUntil(() => world.queue('x').length === 1, 1_000);
    await time.advance(500);
    expect(world.requestsOn('x')).toEqual(['a create', 'b create', 'b watch', 'b patch']);

    await time.advance(1_500);
    const before = world.requests.length;
    const releasedAt = time.now;
    const releasing = held.release();
    const next = await time.settled(waiting);
    expect(time.now - releasedAt).toBeLessThanOrEqual(2);
    await time.settled(releasing);
    expect(world.requestsOn('x', before)).toEqual(['a replace']);
    expect(next.fence).toBeGreaterThan(held.fence);
    await time.settled(next.release());
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('does not let the previous holder skip the queue based on a stale cached Lease', async () => {
    const { world, time, a, c, held: first, waiting: second } = await contended(100);
    await time.settled(first.release());
    const held = await time.settled(second);
    await time.advance(2_000);
    const third = c.acquire('x');
    await time.advance(100);
    const last = a.acquire('x');
    await time.advance(100);
    expect(world.queue('x')).toHaveLength(2);
    await time.settled(held.release());
    await world.acquireAndRelease(third, 50);
    await time.settled(last, 50);
  });

  it('reports an unreachable API server even if the waiter has a cached copy of the Lease', async () => {
    const { world, time, a, held: first, waiting: second } = await contended(100);
    await time.settled(first.release());
    const held = await time.settled(second);
    const stop = world.injectEach(({ process, name }) => process === 'a' && name === 'x', {
      kind: 'unsent',
    });
    const last = a.acquire('x');
    await time.advance(3_000);
    expect(a.eventsOf('api-trouble')).not.toEqual([]);
    stop();
    await time.advance(5_000);
    await time.settled(held.release());
    await time.settled(last, 50);
  });

  it('serves all processes quickly when they arrive together and release immediately', async () => {
    const { world } = new World();
    const processes = Array.from({ length: 8 }, (_, index) => world.process(`p${index}`));
    let turns = 0;
    const works = processes.map(async (process) => {
      for (let turn = 0; turn < 5; turn += 1) {
        const held = await process.acquire('x');
        turns += 1;
        await held.release();
      }
    });
    const { took } = await world.timed(Promise.all(works), 30_000);
    expect(turns).toBe(40);
    expect(took).toBeLessThan(2_000);
  });
});
