import { randomUUID } from 'node:crypto';
import { beforeAll, describe, expect, test } from 'vitest';
import { pause } from '../../../src/util/clock.ts';
import { formatEntry } from '../../../src/protocol/entry.ts';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import type {
  Duration,
  Held,
  Leasehold,
  LeaseholdError,
  OwnedShard,
  Semaphore,
} from '../../../src/index.ts';
import { LONG_TERM } from '../../../harness/util/durations.ts';
import {
  leasePath,
  leftoverLeases,
  readLease,
  type Requester,
} from '../../../harness/cluster/helpers.ts';

/** A namespace, and a factory for clients that may use locks in it. */
interface TestNamespace {
  readonly cluster: Requester;
  readonly namespace: string;
  readonly join: (name: string, ttl: Duration) => Promise<{ leasehold: Leasehold }>;
}

/**
 * The Leases that must remain after all clients have closed. They belong to the counter, the latch, the barrier and the
 * released election.
 */
const PERSISTENT_LEASES = new Set(['imported', 'orders', 'phase', 'published']);

/**
 * Defines tests of the basic lifecycle of each primitive. They run in virtual time, on the embedded API server, on a
 * real API server, and with the guard. The tests in `test/standalone` cover request counts, timing and
 * failures.
 *
 * @param settled - in virtual time, advances the clock until the given promise has settled
 */
export function primitives(
  open: () => TestNamespace,
  settled = (work: Promise<unknown>) => work,
): void {
  let target: TestNamespace;
  let a: Leasehold;
  let b: Leasehold;
  let c: Leasehold;
  /**
   * A client that never holds a lock when it joins a queue. Tests use this client for a waiter that must be last in the
   * queue.
   */
  let late: Leasehold;

  beforeAll(async () => {
    target = open();
    [a, b, c, late] = await Promise.all([join('a'), join('b'), join('c'), join('late')]);
    return async () => {
      await settled(Promise.all([a, b, c, late].map((leasehold) => leasehold.close())));
      const left = await leftoverLeases(target.cluster, target.namespace);
      expect(left.filter((name) => !PERSISTENT_LEASES.has(name))).toEqual([]);
    };
  });

  const it = (name: string, body: () => Promise<void>) => test(name, () => settled(body()));
  const join = async (name: string, ttl: Duration = '60s') =>
    (await target.join(name, ttl)).leasehold;
  const lease = (name: string) => readLease(target.cluster, target.namespace, name);

  async function annotations(name: string, prefix: string): Promise<string[]> {
    const found = Object.entries((await lease(name))?.metadata.annotations ?? {});
    return found.flatMap(([key, text]) => (key.startsWith(prefix) ? [text] : []));
  }

  const holders = (name: string): Promise<string[]> => annotations(name, HOLDER_PREFIX);

  /** Polls on the clients' clock until the condition is true. Only the test's timeout limits the wait. */
  async function waitUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await condition())) await pause(a.clock, 50);
  }

  function queued(name: string, count: number): Promise<void> {
    return waitUntil(async () => (await annotations(name, 'queue.')).length === count);
  }

  describe('a lock', () => {
    it("shows the new holder's metadata after a handover between two callers in one process", async () => {
      const lock = a.lock('turns');
      const first = await lock.acquire({ metadata: { why: 'one "&" two' } });
      expect(String(await holders('turns'))).toContain('one');
      const next = lock.acquire({ metadata: { why: 'three' } });
      await first.release();
      const second = await next;
      await waitUntil(async () => {
        const text = String(await holders('turns'));
        return text.includes('three') && !text.includes('one');
      });
      await second.release();
    });

    async function extendAndAwaitLimits(pool: Semaphore, holds: readonly Held[], hours: number) {
      const earliest = a.clock.wall() + (hours - 1) * 3_600_000;
      for (const held of holds) held.extend(hours * 3_600_000);
      await waitUntil(async () => {
        const { holders } = await pool.status();
        const limits = holders.map(({ metadata }) => Date.parse(String(metadata?.until)));
        return limits.filter((limit) => limit > earliest).length === holds.length;
      });
    }

    it('publishes the limit of each holder of a semaphore after extend()', async () => {
      const pool = (client: Leasehold) => client.semaphore('extended', { permits: 3 });
      const options = { atMost: '1h', metadata: { why: '<one> "&" two' } } as const;
      const holds = await Promise.all([a, b, c].map((client) => pool(client).acquire(options)));
      const waiting = pool(late).acquire();
      await queued('extended', 1);
      for (const hours of [3, 5]) await extendAndAwaitLimits(pool(a), holds, hours);
      for (const held of holds) await held.release();
      await (await waiting).release();
    });

    it('publishes the limits of 30 holds of one client after extend()', async () => {
      const pool = a.semaphore('batched', { permits: 30 });
      const holds = [];
      while (holds.length < 30) holds.push(await pool.acquire({ atMost: '1h' }));
      for (const hours of [3, 5]) await extendAndAwaitLimits(pool, holds, hours);
      await Promise.all(holds.map((held) => held.release()));
    });

    it('delivers a request to release the lock to the current holder, but not to the next holder', async () => {
      const held = await a.lock('asked').acquire();
      const waiting = b.lock('asked').acquire();
      await queued('asked', 1);
      expect(await b.lock('asked').requestRelease({ reason: 'it is late' })).toBe(1);
      await waitUntil(() => held.releaseRequested.aborted);
      expect(held.valid).toBe(true);
      await held.release();
      const next = await waiting;
      expect(next.releaseRequested.aborted).toBe(false);
      expect(await annotations('asked', 'release.')).toEqual([]);
      await next.release();
    });

    it('removes an aborted waiter from its queue', async () => {
      const held = await a.lock('given-up').acquire();
      const controller = new AbortController();
      const waiting = b.lock('given-up').acquire({ signal: controller.signal });
      await queued('given-up', 1);
      controller.abort();
      await expect(waiting).rejects.toMatchObject({ code: 'ABORTED' });
      await queued('given-up', 0);
      await held.release();
    });

    it("fails with DEADLOCK in one of two processes that wait for each other's lock", async () => {
      let meeting = 0;
      const nested = async (first: string, second: string): Promise<string> => {
        // Deadlock detection takes longer than a TTL, so use a short TTL that still survives a stall of 10 s.
        const leasehold = await join(first, '20s');
        const working = leasehold.lock(first).run(async () => {
          meeting += 1;
          await waitUntil(() => meeting === 2);
          await leasehold.lock(second).run(() => undefined, { detectDeadlock: true });
        });
        const end = await working.then(
          () => 'done',
          (reason: unknown) => (reason as LeaseholdError).code,
        );
        await leasehold.close();
        return end;
      };
      const ends = await Promise.all([nested('left', 'right'), nested('right', 'left')]);
      expect(ends.sort()).toEqual(['DEADLOCK', 'done']);
    });
  });

  describe('a read-write lock', () => {
    const both = (leasehold: Leasehold, name: string) => leasehold.readWriteLock(name);

    it('admits several readers or one writer, in order of arrival', async () => {
      const first = await both(a, 'book').read.acquire();
      const second = await both(b, 'book').read.acquire();
      expect(await holders('book')).toHaveLength(2);
      expect(await both(c, 'book').write.tryAcquire()).toBeUndefined();
      const writing = both(c, 'book').write.acquire();
      await queued('book', 1);
      const behind = both(late, 'book').read.acquire();
      await queued('book', 2);
      await first.release();
      await second.release();
      const writer = await writing;
      expect(await holders('book')).toHaveLength(1);
      await writer.release();
      const last = await behind;
      expect(last.fence).toBeGreaterThan(writer.fence);
      await last.release();
    });

    it('downgrades from write to read atomically, and admits waiting readers', async () => {
      const writing = await both(a, 'notes').write.acquire();
      const reading = both(b, 'notes').read.acquire();
      await queued('notes', 1);
      const downgraded = await both(a, 'notes').downgrade(writing);
      const reader = await reading;
      expect([writing.valid, downgraded.valid, reader.valid]).toEqual([false, true, true]);
      for (const entry of await holders('notes')) expect(entry).toContain('mode=shared');
      await downgraded.release();
      await reader.release();
    });
  });

  it('a semaphore enforces its limit, and small requests do not overtake a large one', async () => {
    const gpus = (leasehold: Leasehold) => leasehold.semaphore('gpus', { permits: 3 });
    const two = await gpus(a).acquire({ permits: 2 });
    const one = await gpus(b).acquire();
    expect(await gpus(c).tryAcquire()).toBeUndefined();
    const many = gpus(c).acquire({ permits: 3 });
    await queued('gpus', 1);
    // Use a client that holds no permit. A client that already holds a permit reads the queue from its watch, which may
    // lag. Such a client could miss an earlier waiter and overtake it.
    const few = gpus(late).acquire();
    await queued('gpus', 2);
    await two.release();
    expect(await holders('gpus')).toHaveLength(1);
    await one.release();
    const all = await many;
    expect(await annotations('gpus', 'queue.')).toHaveLength(1);
    await all.release();
    await (await few).release();
  });

  it('a counter counts every concurrent add exactly once', async () => {
    const sums = await Promise.all(
      [a, b, c].flatMap((leasehold) =>
        Array.from({ length: 20 }, async (_, turn) => {
          // Delay half of the calls, so that some calls are concurrent and others are sequential.
          if (turn % 2 === 1) await leasehold.counter('orders').get();
          return leasehold.counter('orders').add(1);
        }),
      ),
    );
    expect(sums.sort((x, y) => x - y)).toEqual(Array.from({ length: 60 }, (_, index) => index + 1));
    expect(await annotations('orders', 'applied.')).toHaveLength(3);
  });

  it('a latch unblocks all waiters when its count reaches zero, and can be reset', async () => {
    const imported = (leasehold: Leasehold) => leasehold.latch('imported', { count: 3 });
    const waiting = Promise.all([a, b].map((one) => imported(one).wait({ timeout: '1m' })));
    const left = await Promise.all([a, b, c].map((one) => imported(one).countDown()));
    expect(left.sort()).toEqual([0, 1, 2]);
    await waiting;
    await imported(b).reset();
    expect(await imported(a).count()).toBe(3);
  });

  it('a barrier blocks until all parties have arrived, and can be reused for several rounds', async () => {
    const reached = [0, 0, 0];
    await Promise.all(
      [a, b, c].map(async (leasehold, index) => {
        for (let generation = 1; generation <= 5; generation += 1) {
          reached[index] = generation;
          await leasehold.barrier('phase', { parties: 3 }).arrive({ timeout: '1m' });
          expect(Math.min(...reached)).toBeGreaterThanOrEqual(generation);
        }
      }),
    );
    expect(await annotations('phase', 'party.')).toEqual([]);
  });

  describe('a group', () => {
    it('notifies observers when members join or leave', async () => {
      const seen: string[][] = [];
      void (async () => {
        for await (const { members } of c.group('workers').observe()) {
          seen.push(members.map(({ id }) => id));
        }
      })();
      const first = await a.group('workers').join({ metadata: { note: 'one & "only"' } });
      const second = await b.group('workers').join({ metadata: { weight: 2 } });
      const members = await c.group('workers').members();
      expect(members.map(({ metadata }) => metadata)).toContainEqual({ note: 'one & "only"' });
      await waitUntil(() => seen.at(-1)?.length === 2);
      await first.leave();
      await waitUntil(() => String(seen.at(-1)) === second.id);
      await second.leave();
      await waitUntil(() => seen.at(-1)?.length === 0);
    });

    it('supports 100 members with metadata of the maximum size', async () => {
      const metadata = { text: 'x'.repeat(240) };
      const first = await a.group('crowd').join({ metadata });
      // Add 98 fake members that have no process. Their TTL is one hour, so they are not removed as dead during the
      // test.
      const others = Array.from({ length: 98 }, (_, index) => {
        const hex = index.toString(16).padStart(8, '0');
        const entry = formatEntry({
          session: `a-pod-with-a-rather-long-name-7d9f8b6c5d-x2kq4-${hex}`,
          sessionUid: randomUUID(),
          ttl: 3_600,
          mode: 'shared',
          principal: `pod:${randomUUID()}`,
          since: '2026-11-21T09:30:05.000000Z',
          more: `member=1 data=${JSON.stringify(metadata)}`,
        });
        return [`${HOLDER_PREFIX}${hex}-1`, `${entry} fence=1`];
      });
      const path = leasePath(target.namespace, 'crowd');
      const crowd = await lease('crowd');
      Object.assign(crowd?.metadata.annotations ?? {}, Object.fromEntries(others));
      expect(await target.cluster.request('PUT', path, crowd)).toMatchObject({ status: 200 });
      const last = await b.group('crowd').join({ metadata });
      const members = await a.group('crowd').members();
      expect(members.map((member) => member.metadata)).toEqual(Array(100).fill(metadata));
      await first.leave();
      await last.leave();
      const keys = Object.keys((await lease('crowd'))?.metadata.annotations ?? {});
      expect(keys.filter((key) => key.startsWith(HOLDER_PREFIX))).toHaveLength(98);
      // The remaining members have no sessions.
      expect(await a.group('crowd').members()).toEqual([]);
      expect(await target.cluster.request('DELETE', path)).toMatchObject({ status: 200 });
    });
  });

  it('shards are distributed without overlap, and handed over when a member leaves', async () => {
    const owners = new Map<number, string>();
    const overlaps: number[] = [];
    const run = (leasehold: Leasehold, name: string, stop = new AbortController().signal) => {
      const work = async ({ shard, signal }: OwnedShard): Promise<void> => {
        if (owners.has(shard)) overlaps.push(shard);
        owners.set(shard, name);
        await waitUntil(() => signal.aborted);
        owners.delete(shard);
      };
      return leasehold.shards('parts', { count: 24 }).run(work, { signal: stop });
    };
    const shared = (...names: string[]): Promise<unknown> =>
      waitUntil(
        () => owners.size === 24 && [...new Set(owners.values())].sort().join() === String(names),
      );
    const leaving = new AbortController();
    const running = run(a, 'a', leaving.signal);
    void run(b, 'b');
    void run(c, 'c');
    await shared('a', 'b', 'c');
    leaving.abort();
    await running;
    await shared('b', 'c');
    expect(overlaps).toEqual([]);
  });

  it("observers of an election receive the leader's published value and every update of that value", async () => {
    const election = a.election('published', LONG_TERM);
    const term = await election.acquire({ value: 'http://10.0.0.1:80' });
    const values: (string | undefined)[] = [];
    void (async () => {
      for await (const leader of b.election('published').observe()) {
        values.push(leader?.value);
      }
    })();
    await waitUntil(() => values.at(-1) === 'http://10.0.0.1:80');
    await term.publish('zwei');
    await waitUntil(() => values.at(-1) === 'zwei');
    await term.resign();
    expect(await annotations('published', 'leasehold.dev/value')).toEqual([]);
  });

  it('status() of every primitive works without the permission to list Leases', async () => {
    const names = ['held', 'permits', 'team', 'published', 'orders', 'imported', 'phase', 'report'];
    const held = await a.lock('held').acquire();
    const statuses = await Promise.all([
      late.lock('held').status(),
      late.semaphore('permits', { permits: 3 }).status(),
      late.group('team').status(),
      late.election('published').status(),
      late.counter('orders').status(),
      late.latch('imported', { count: 3 }).status(),
      late.barrier('phase', { parties: 3 }).status(),
      late.job('report', { every: '1h', atMost: '1m' }).status(),
    ]);
    expect(statuses.map(({ name }) => name)).toEqual(names);
    expect(statuses[0]).toMatchObject({ state: 'held', holders: [{ process: 'a' }] });
    await held.release();
  });
}
