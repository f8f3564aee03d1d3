import { describe, expect, it } from 'vitest';
import type { OwnedShard } from '../../../src/primitives/shards/shard-worker.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, TTL, on, rejection, sleep, must } from './world/helpers.ts';
import { World } from './world/world.ts';
import { firstAbort } from '../../../src/util/abort.ts';

/** Who works on which shard, as the works themselves say. */
class Floor {
  readonly world: World;
  readonly count: number;
  /** By shard: the processes that work on it now. */
  readonly working = new Map<number, Set<string>>();
  /** By shard: since when nobody works on it, and the longest that this ever was. */
  readonly #idleSince = new Map<number, number>();
  longestIdle = 0;
  starts = 0;
  readonly reasons: unknown[] = [];
  readonly #stops = new Map<VirtualProcess, AbortController>();
  readonly runs = new Map<VirtualProcess, Promise<void>>();

  constructor(world: World, count: number) {
    this.world = world;
    this.count = count;
  }

  /** A process that runs shards, whose works take so long to stop. */
  enter(name: string, stopsAfter = 20): VirtualProcess {
    const process = this.world.process(name);
    const stop = new AbortController();
    this.#stops.set(process, stop);
    const shards = process.shards.shards('orders', { count: this.count });
    const run = shards.run((owned) => this.#work(process, owned, stopsAfter), {
      signal: stop.signal,
    });
    run.catch((error: unknown) => this.world.fail(error));
    this.runs.set(process, run);
    return process;
  }

  /** Its run is told to end. */
  leave(process: VirtualProcess): Promise<void> {
    this.#stops.get(process)?.abort();
    return this.runs.get(process) ?? Promise.resolve();
  }

  /** How many shards each works on. */
  loads(): Record<string, number> {
    const loads: Record<string, number> = {};
    for (const names of this.working.values()) {
      for (const name of names) loads[name] = (loads[name] ?? 0) + 1;
    }
    return loads;
  }

  owners(): (string | undefined)[] {
    return Array.from(
      { length: this.count },
      (_, shard) => [...(this.working.get(shard) ?? [])][0],
    );
  }

  /** Fails if a shard has no owner after so many milliseconds. */
  async expectCompleteAfter(duration: number): Promise<void> {
    await this.world.time.advance(duration);
    expect(this.owners()).not.toContain(undefined);
  }

  async #work(process: VirtualProcess, owned: OwnedShard, stopsAfter: number): Promise<void> {
    const { shard, signal } = owned;
    const workers = this.working.get(shard) ?? new Set();
    this.working.set(shard, workers);
    const others = [...workers].filter((name) => name !== process.name);
    if (others.length > 0 || workers.has(process.name)) {
      this.world.fail(new Error(`shard ${String(shard)}: ${process.name} beside ${others.join()}`));
    }
    const idleSince = this.#idleSince.get(shard);
    if (idleSince !== undefined) {
      this.longestIdle = Math.max(this.longestIdle, this.world.time.now - idleSince);
    }
    workers.add(process.name);
    this.starts += 1;
    await firstAbort(signal);
    this.reasons.push(signal.reason);
    if (owned.valid) await sleep(this.world, stopsAfter);
    this.died(process, shard);
  }

  /** For one that crashed, whose works do not tell. */
  died(process: VirtualProcess, shard?: number): void {
    for (const [at, workers] of this.working) {
      if ((shard ?? at) !== at || !workers.delete(process.name)) continue;
      this.#idleSince.set(at, this.world.time.now);
    }
  }
}

/** Processes that own so many shards, of which `a` is the first one. */
async function started(count: number, ...names: readonly string[]) {
  const { world, time } = new World();
  const floor = new Floor(world, count);
  const members = names.map((name) => floor.enter(name));
  await floor.expectCompleteAfter(5_000 + count * 20);
  return { world, time, floor, members, a: must(members[0]) };
}

describe('shards', () => {
  it('are all owned by the only member, and each begins once', async () => {
    const { world, time, floor, a } = await started(10, 'a');
    expect(floor.loads()).toEqual({ a: 10 });
    expect(floor.starts).toBe(10);
    await time.settled(floor.leave(a), 5_000);
    expect(floor.loads()).toEqual({});
    await world.closeAll(a);
  });

  it('are spread among those who start together, few of them moved on the way', async () => {
    const { floor } = await started(60, 'a', 'b', 'c');
    for (const load of Object.values(floor.loads())) expect(load).toBeLessThanOrEqual(24);
    expect(Object.keys(floor.loads())).toHaveLength(3);
    expect(floor.starts).toBe(60);
  });

  it('go to who joins by a handover each: no other moves, and none is idle for long', async () => {
    const { floor } = await started(60, 'a', 'b', 'c');
    const before = floor.owners();
    floor.starts = 0;
    floor.enter('d');
    await floor.expectCompleteAfter(10_000);
    const moved = floor.owners().filter((owner, shard) => owner !== before[shard]);
    expect(new Set(moved)).toEqual(new Set(['d']));
    expect(moved.length).toBeGreaterThan(8);
    expect(floor.starts).toBe(moved.length);
    // What its work took to stop, and a handoff.
    expect(floor.longestIdle).toBeLessThan(50);
    expect(floor.reasons).toHaveLength(moved.length);
    expect(floor.reasons[0]).toMatchObject({ code: 'ABORTED' });
    expect(String(floor.reasons[0])).toContain('goes to another member');
  });

  it('of one that leaves go to the others by a handover each', async () => {
    const { time, floor, a } = await started(60, 'a', 'b', 'c');
    const before = floor.owners();
    floor.starts = 0;
    await time.settled(floor.leave(a), 9_000);
    await floor.expectCompleteAfter(2_000);
    const stayed = before.filter(
      (owner, shard) => owner !== 'a' && owner === floor.owners()[shard],
    );
    expect(stayed).toHaveLength(before.filter((owner) => owner !== 'a').length);
    expect(floor.longestIdle).toBeLessThan(50);
  });

  it('are handed over in a rolling update, none of them idle for long', async () => {
    const { world, time, floor, members } = await started(40, 'a1', 'b1', 'c1');
    floor.longestIdle = 0;
    for (const name of ['a2', 'b2', 'c2']) {
      members.push(floor.enter(name));
      await time.advance(4_000);
      await time.settled(must(members.shift()).close(), 10_000);
      await floor.expectCompleteAfter(2_000);
    }
    expect(floor.longestIdle).toBeLessThan(60);
    expect(Object.keys(floor.loads()).sort()).toEqual(['a2', 'b2', 'c2']);
    for (const member of members) await time.settled(member.close(), 20_000);
    expect(world.store.names()).toEqual([]);
    for (const { host, requests } of members) {
      expect([host.timers, requests.watches.size]).toEqual([0, 0]);
    }
  });

  it('are a thousand on twenty members: evenly, each begun once, and few moved when one goes', async () => {
    const { world, time } = new World();
    const floor = new Floor(world, 1_000);
    const names = Array.from({ length: 20 }, (_, index) => `p${String(index)}`);
    const members = names.map((name) => floor.enter(name));
    await floor.expectCompleteAfter(8_000);
    expect(floor.starts).toBe(1_000);
    expect(Math.max(...Object.values(floor.loads()))).toBeLessThanOrEqual(60);
    const writes = world.requests.filter(({ verb }) => !['get', 'watch'].includes(verb));
    // One for each shard, a few for each member, and their heartbeats.
    expect(writes.length).toBeLessThan(1_200);

    const before = floor.owners();
    const [leaver] = members;
    floor.starts = 0;
    if (leaver) await time.settled(leaver.close(), 10_000);
    await floor.expectCompleteAfter(2_000);
    const its = before.filter((owner) => owner === 'p0').length;
    expect(floor.starts).toBeLessThanOrEqual(its + 5);
    expect(floor.longestIdle).toBeLessThan(50);
  });

  it('are all owned soon when others join while the first still begins them', async () => {
    const { world, time } = new World();
    const floor = new Floor(world, 400);
    floor.enter('a');
    await time.advance(1_200);
    for (const name of ['b', 'c', 'd', 'e']) floor.enter(name);
    await floor.expectCompleteAfter(2_500);
    expect(Object.keys(floor.loads())).toHaveLength(5);
  });

  it('are given up at once by all who leave at the same time', async () => {
    const { world, time, members } = await started(30, 'a', 'b', 'c');
    await time.settled(Promise.all(members.map((one) => one.close())), 1_000);
    expect(world.store.names()).toEqual([]);
  });

  it('of one that crashed are taken over after its ttl, and no others move', async () => {
    const { floor, a } = await started(30, 'a', 'b', 'c');
    const before = floor.owners();
    a.crash();
    floor.died(a);
    await floor.expectCompleteAfter(TTL + 4_000);
    for (const [shard, owner] of before.entries()) {
      if (owner !== 'a') expect(floor.owners()[shard]).toBe(owner);
    }
  });

  it('of one that is paused past its ttl are taken over, and it comes back as a new member', async () => {
    const { floor, a } = await started(30, 'a', 'b', 'c');
    a.host.pause();
    floor.died(a);
    await floor.expectCompleteAfter(2 * TTL);
    expect(floor.loads().a).toBeUndefined();
    a.host.resume();
    await floor.expectCompleteAfter(10_000);
    expect(floor.loads().a).toBeGreaterThan(4);
    expect(floor.reasons).toContainEqual(expect.objectContaining({ code: 'LOST' }));
  });

  it('go on while the answers of a member are lost for a while', async () => {
    const { world, time, floor } = await started(20, 'a', 'b');
    const heal = world.injectEach(
      ({ process, verb }) => process === 'a' && verb !== 'watch' && world.random() < 0.5,
      { kind: 'lose-answer' },
    );
    floor.enter('c');
    await time.advance(60_000);
    heal();
    await floor.expectCompleteAfter(60_000);
    expect(Object.keys(floor.loads()).sort()).toEqual(['a', 'b', 'c']);
  });

  it('goes on in its owner if whoever joined is gone again before it has come for it', async () => {
    const { time, floor } = await started(20, 'a');
    const b = floor.enter('b');
    // A member, and still resting.
    await time.advance(600);
    await time.settled(floor.leave(b), 5_000);
    await time.advance(12_000);
    expect(floor.loads()).toEqual({ a: 20 });
    expect(floor.starts).toBe(20);
  });

  it('goes on in its owner for as long as the next one does not come for it, and a while where that leaves', async () => {
    const { world, time, floor, a } = await started(8, 'a');
    const b = world.process('b');
    // Joins as one that runs them, and never does.
    await time.settled(b.groups.group('orders.members').join({ metadata: { shards: 8 } }));
    await time.advance(120_000);
    expect(floor.loads().a).toBe(8);
    const leaving = floor.leave(a);
    await time.advance(9_000);
    expect(floor.loads().a).toBe(8);
    await time.settled(leaving, 2_000);
    expect(floor.loads()).toEqual({});
  });

  it.each([
    ['an error', new Error('no such table'), 'no such table'],
    ['what has no text', Object.create(null), 'what was thrown cannot be told'],
  ])('works again after it has thrown %s, later each time', async (_, thrown, message) => {
    const { time, a } = new World();
    const calls: number[] = [];
    const running = a.shards.shards('orders', { count: 2 }).run(({ shard, signal }) => {
      if (shard === 1) return firstAbort(signal);
      calls.push(time.now);
      throw thrown;
    });
    void running;
    await time.advance(30_000);
    expect(calls.length).toBeGreaterThan(3);
    expect(calls.length).toBeLessThan(8);
    const [failure] = a.eventsOf('shard-failed');
    expect(failure).toMatchObject({ shards: 'orders', shard: 0, error: message });
    await time.settled(a.close());
    await time.settled(running);
  });

  it('is done when its work returns, and stays its owner’s', async () => {
    const { world, time, a, b } = new World();
    let calls = 0;
    const run = (process: VirtualProcess): Promise<void> =>
      process.shards.shards('orders', { count: 4 }).run(() => void (calls += 1));
    void run(a);
    void run(b);
    await time.advance(60_000);
    expect(calls).toBe(4);
    expect(world.holders('orders.shard-0')).toHaveLength(1);
    await time.settled(Promise.all([a.close(), b.close()]), 20_000);
    expect(world.store.names()).toEqual([]);
  });

  it('that was taken by hand is begun again by its owner', async () => {
    const { world, time, floor } = await started(3, 'a');
    world.store.removeByHand('orders.shard-1');
    await time.advance(3_000);
    expect(floor.loads()).toEqual({ a: 3 });
    expect(floor.starts).toBe(4);
    world.store.removeByHand('orders.members');
    await time.advance(5_000);
    expect(floor.loads()).toEqual({ a: 3 });
    expect(floor.starts).toBe(4);
  });

  it('wait for those who count them in another way', async () => {
    const { world, time, floor, a } = await started(6, 'a');
    const begun: number[] = [];
    void world.b.shards.shards('orders', { count: 12 }).run(({ shard, signal }) => {
      begun.push(shard);
      return firstAbort(signal);
    });
    await time.advance(30_000);
    expect(begun).toEqual([]);
    expect(floor.loads()).toEqual({ a: 6 });
    await time.settled(floor.leave(a), 20_000);
    await time.advance(5_000);
    expect(begun.sort((x, y) => x - y)).toEqual(Array.from({ length: 12 }, (_, shard) => shard));
  });

  it('stop at once where those who count them in another way came first', async () => {
    const { world, time, floor, a } = await started(6, 'a');
    const begun: number[] = [];
    void world.b.shards.shards('orders', { count: 2 }).run(({ shard, signal }) => {
      begun.push(shard);
      return firstAbort(signal);
    });
    await time.advance(100);
    floor.enter('c');
    await time.advance(10_000);
    expect(Object.keys(floor.loads())).toEqual(['a', 'c']);
    await time.settled(floor.leave(a), 20_000);
    await time.advance(3_000);
    // Of shards 2 to 5 nobody has another idea; they are none any more.
    expect(floor.loads()).toEqual({});
    expect(begun.sort()).toEqual([0, 1]);
  });

  it('are ended by a close inside of their work', async () => {
    const { world, time, a } = new World();
    const running = a.shards.shards('orders', { count: 2 }).run(async ({ shard, signal }) => {
      if (shard === 0) await a.close();
      await firstAbort(signal);
    });
    await time.settled(running, 60_000);
    await time.advance(1_000);
    expect(world.store.names()).toEqual([]);
  });

  it('cost two writes each and nothing while they are owned, and are begun a hundred in a second', async () => {
    const { world, time } = new World();
    const floor = new Floor(world, 300);
    const a = floor.enter('a');
    await time.advance(2_500);
    expect(floor.loads().a).toBeLessThan(200);
    await floor.expectCompleteAfter(5_000);
    const idle = (await world.sentWithin(60_000)).filter(({ name }) => !name.startsWith('a-'));
    // A look at the group a minute.
    expect(idle.map(({ verb, name }) => `${verb} ${name}`)).toEqual(['get orders.members']);
    await time.settled(floor.leave(a), 20_000);
    for (const shard of [0, 150, 299]) {
      const name = `orders.shard-${String(shard)}`;
      expect(world.requestsOn(name).filter((request) => request !== 'a watch')).toEqual([
        'a create',
        'a remove',
      ]);
    }
  });

  it('refuses a second run, another count, and a count that is none', async () => {
    const { time, a } = new World();
    const shards = a.shards.shards('orders', { count: 2 });
    const running = shards.run(() => undefined);
    expect(await rejection(shards.run(() => undefined))).toMatchObject({ code: 'REENTRANT' });
    for (const count of [3, 0, 1.5, 10_001, Number.NaN]) {
      expect(() => a.shards.shards('orders', { count })).toThrow(/shards/);
    }
    await time.settled(a.close(), 20_000);
    await time.settled(running);
    expect(await rejection(shards.run(() => undefined))).toMatchObject({ code: 'CLOSED' });
  });

  it('have names that are short enough for the longest of theirs', () => {
    const a = new World().process('a');
    expect(() => a.shards.shards('x'.repeat(1_016), { count: 10 })).not.toThrow();
    expect(() => a.shards.shards('y'.repeat(1_016), { count: 11 })).toThrow(/1,?024/);
  });

  it('fails if it may not join', async () => {
    const { world, time, a } = new World();
    world.injectEach(({ name }) => name === 'orders.members', FORBIDDEN);
    const running = rejection(a.shards.shards('orders', { count: 2 }).run(() => undefined));
    expect(await time.settled(running)).toMatchObject({ code: 'FORBIDDEN' });
  });

  it('is handed over once although the answer to that was lost', async () => {
    const { world, floor } = await started(6, 'a');
    const lost = on('a', 'replace');
    world.injectEach((request) => lost(request) && request.name.startsWith('orders.shard-'), {
      kind: 'lose-answer',
    });
    floor.enter('b');
    await floor.expectCompleteAfter(40_000);
    expect(floor.loads().b).toBeGreaterThan(1);
  });
});
