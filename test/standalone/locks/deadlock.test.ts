import { describe, expect, it } from 'vitest';
import { WAITS_ANNOTATION } from '../../../src/protocol/lease.ts';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { AcquireOptions } from '../../../src/primitives/hold/options.ts';
import type { Lock } from '../../../src/primitives/hold/lock.ts';
import type { Semaphore } from '../../../src/primitives/hold/semaphore.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { TTL, outcomeOf, on, rejection, sessionOf, sleep } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const DETECT = { detectDeadlock: true } as const;

type Runner = Pick<Lock, 'run'> | Semaphore;

/** Takes the second lock while holding the first. Resolves with `done` or the error code. */
function nested(
  world: World,
  first: Runner,
  second: Runner,
  options: AcquireOptions = {},
): Promise<string> {
  const running = first.run(async () => {
    await sleep(world, 500);
    await second.run(() => sleep(world, 100), options);
  });
  return outcomeOf(running);
}

function startLockCycle(world: World, options: readonly AcquireOptions[]): Promise<string>[] {
  const names = options.map((_, index) => `l${index}`);
  return options.map((option, index) => {
    const process = world.process(String.fromCharCode(97 + index));
    const [first = '', second = ''] = [names[index], names[(index + 1) % names.length]];
    return nested(world, process.lock(first), process.lock(second), option);
  });
}

const reads = (process: VirtualProcess): Lock => process.lock('x', { mode: 'shared' });
const warnings = (process: VirtualProcess | undefined) => process?.eventsOf('deadlock') ?? [];

describe('deadlock detection', () => {
  it.each([2, 3, 5])('fails exactly one waiter in a cycle of %i processes', async (count) => {
    const { world } = new World();
    const ends = startLockCycle(world, Array<AcquireOptions>(count).fill(DETECT));
    const { value: results, took } = await world.timed(Promise.all(ends), 4 * TTL);
    expect(took).toBeLessThan(2 * TTL + 2_000);
    expect(results.filter((end) => end === 'DEADLOCK')).toHaveLength(1);
    expect(results.filter((end) => end === 'done')).toHaveLength(count - 1);
  });

  it('only warns, once per process, if the option detectDeadlock is not set', async () => {
    const { world, time, a, b } = new World();
    const processes = [a, b];
    const ends = [nested(world, a.lock('x'), a.lock('y')), nested(world, b.lock('y'), b.lock('x'))];
    await time.advance(10 * TTL);
    expect(processes.map((process) => warnings(process).length)).toEqual([1, 1]);
    expect(warnings(a)[0]?.cycle).toMatch(
      /^session a-\w+ holds x and waits for y; session b-\w+ holds y and waits for x$/,
    );
    expect(world.holders('x')).toHaveLength(1);
    await time.settled(Promise.all(processes.map((process) => process.close())));
    expect(await Promise.all(ends)).toEqual(['CLOSED', 'CLOSED']);
  });

  it('fails no waiter if the cycle includes a plain acquire(), because its caller may not be blocked', async () => {
    const { world, time, a, b } = new World();
    // Process `a` requests lock `y` while holding `x`, but does not await that request. So `a` eventually releases `x`,
    // and the cycle is not a deadlock.
    let later: Promise<Held> | undefined;
    const ofA = a.lock('x').run(async () => {
      later = a.lock('y').acquire();
      await sleep(world, 8 * TTL);
    });
    const ofB = nested(world, b.lock('y'), b.lock('x'), DETECT);
    await time.settled(ofA);
    expect(await time.settled(ofB, TTL)).toBe('done');
    const held = await time.settled(later ?? Promise.reject(new Error('none')), TTL);
    expect(held.valid).toBe(true);
    expect(warnings(b)).toHaveLength(1);
  });

  it('reports nothing for a chain of waits that ends at a holder who is not waiting', async () => {
    const { world, time, a, b, c } = new World();
    const ofC = c.lock('z').run(() => sleep(world, 6 * TTL));
    await time.advance(100);
    const ends = [
      nested(world, a.lock('x'), a.lock('z'), DETECT),
      nested(world, b.lock('y'), b.lock('x'), DETECT),
    ];
    await time.settled(ofC);
    expect(await time.settled(Promise.all(ends))).toEqual(['done', 'done']);
    expect([a, b, c].flatMap(warnings)).toEqual([]);
  });

  it('reports nothing if a process holds a lock in one task and waits in an unrelated task', async () => {
    const { time, a, b } = new World();
    const [x, y] = await time.settled(Promise.all([a.lock('x').acquire(), b.lock('y').acquire()]));
    const waiting = [a.lock('y').acquire(DETECT), b.lock('x').acquire(DETECT)];
    await time.advance(8 * TTL);
    expect([a, b].flatMap(warnings)).toEqual([]);
    await time.settled(Promise.all([x.release(), y.release()]));
    const held = await time.settled(Promise.all(waiting));
    expect(held.map(({ valid }) => valid)).toEqual([true, true]);
  });

  it('finds a cycle through locks that the caller lists in detectDeadlock.holding', async () => {
    const { time, a, b } = new World();
    const [x, y] = await time.settled(
      Promise.all([a.locks.lockAll(['x']).acquire(), b.lock('y').acquire()]),
    );
    const ofA = rejection(a.lock('y').acquire({ detectDeadlock: { holding: [x] } }));
    const ofB = b.lock('x').acquire({ detectDeadlock: { holding: [y] } });
    const ended = await time.settled(ofA, 3 * TTL);
    expect(ended).toMatchObject({ code: 'DEADLOCK' });
    expect(String(ended)).toMatch(
      /session a-\w+ holds x and waits for y; session b-\w+ holds y and waits for x\)/,
    );
    expect(a.sessions.waits).toEqual([]);
    expect(b.sessions.waits).toHaveLength(1);
    await time.settled(x.release());
    expect((await time.settled(ofB, TTL)).valid).toBe(true);
  });

  it('finds a cycle that includes a lockAll', async () => {
    const { world, time, a, b } = new World();
    const ofA = a.locks.lockAll(['x', 'y']);
    const running = [
      nested(world, b.lock('y'), b.lock('x'), DETECT),
      sleep(world, 100).then(() => ofA.run(() => 'done')),
    ];
    expect(await time.settled(Promise.all(running), 4 * TTL)).toEqual(['DEADLOCK', 'done']);
  });

  it('finds a cycle within one process', async () => {
    const { world, time, a } = new World();
    const ends = [
      nested(world, a.lock('x'), a.lock('y'), DETECT),
      nested(world, a.lock('y'), a.lock('x'), DETECT),
    ];
    const results = await time.settled(Promise.all(ends), 2 * TTL);
    expect([...results].sort()).toEqual(['DEADLOCK', 'done']);
  });

  it('finds a cycle through a caller that is queued behind another caller in the same process', async () => {
    const { world, time, a, b } = new World();
    const ofB = nested(world, b.lock('y'), b.lock('x'), DETECT);
    const ofA = a.lock('x').run(async () => {
      const ahead = a.lock('y').run(() => sleep(world, 10));
      await sleep(world, 200);
      await a.lock('y').run(() => sleep(world, 10), DETECT);
      await ahead;
    });
    const ends = await time.settled(Promise.all([ofB, outcomeOf(ofA)]), 4 * TTL);
    expect([...ends].sort()).toEqual(['DEADLOCK', 'done']);
  });

  it('finds a cycle through a reader that is queued behind a writer', async () => {
    const { world, time, a, b, c: w } = new World();
    const ofA = nested(world, reads(a), a.lock('y'), DETECT);
    await time.advance(100);
    const writing = w.lock('x').run(() => sleep(world, 10));
    await time.advance(100);
    const ends = [ofA, nested(world, b.lock('y'), reads(b), DETECT)];
    const results = await time.settled(Promise.all(ends), 5 * TTL);
    expect([...results].sort()).toEqual(['DEADLOCK', 'done']);
    await time.settled(writing, TTL);
  });

  it('does not fail waiting readers that can share the lock', async () => {
    const { world, time, a, b, c } = new World();
    const writing = c.lock('x').run(() => sleep(world, 5 * TTL));
    await time.advance(100);
    const ends = [
      nested(world, a.lock('y'), reads(a), DETECT),
      nested(world, b.lock('z'), reads(b), DETECT),
    ];
    await time.settled(writing);
    expect(await time.settled(Promise.all(ends), TTL)).toEqual(['done', 'done']);
  });

  it('finds a cycle among permit holders that wait for more permits', async () => {
    const { world, time } = new World();
    const work = (name: string): Promise<string> => {
      const gpus = world.process(name).locks.semaphore('gpus', 2);
      return nested(world, gpus, gpus, DETECT);
    };
    const results = await time.settled(Promise.all([work('a'), work('b')]), 4 * TTL);
    expect([...results].sort()).toEqual(['DEADLOCK', 'done']);
  });

  it('reports nothing while another permit may still be released', async () => {
    const { world, time, a, b, c } = new World();
    const gpus = (process: VirtualProcess) => process.locks.semaphore('gpus', 2);
    const other = gpus(c).run(() => sleep(world, 6 * TTL));
    const ofA = gpus(a).run(async () => {
      await sleep(world, 500);
      await a.lock('y').run(() => sleep(world, 10), DETECT);
    });
    const ofB = b.lock('y').run(async () => {
      await sleep(world, 500);
      await gpus(b).run(() => sleep(world, 10), DETECT);
    });
    await time.settled(other);
    await time.settled(Promise.all([ofA, ofB]), TTL);
    expect([a, b].flatMap(warnings)).toEqual([]);
  });

  it('does not fail a waiter if the other process in the cycle has died', async () => {
    const { world, time, a, b } = new World();
    void nested(world, a.lock('x'), a.lock('y'), DETECT);
    const ofB = nested(world, b.lock('y'), b.lock('x'), DETECT);
    // After 13 s, both processes have recorded in their session Leases which lock they wait for. Both have also checked
    // once for a cycle.
    await time.advance(13_000);
    a.crash();
    expect(await time.settled(ofB, 4 * TTL)).toBe('done');
  });

  it('reports no deadlock for a timed-out wait that is still listed in the session Lease', async () => {
    const { world, time, a, b } = new World();
    const ofB = nested(world, b.lock('y'), b.lock('x'), DETECT);
    const ofA = a.lock('x').run(async () => {
      await sleep(world, 200);
      const wait = a.lock('y').acquire({ ...DETECT, timeout: 8_000 });
      expect(await rejection(wait)).toMatchObject({ code: 'TIMEOUT' });
      // Keep holding `x`. The timed-out wait stays listed in the session Lease until the next renewal, and its queue
      // entry may remain too.
      await sleep(world, 4 * TTL);
    });
    await time.settled(ofA);
    expect(await time.settled(ofB, TTL)).toBe('done');
  });

  it('stops looking for a cycle once the waiting caller has released its other locks', async () => {
    const { world, time, a, b } = new World();
    const y = await time.settled(b.lock('y').acquire());
    const session = sessionOf(world, 'b').metadata.name;
    const waiting: Promise<Held>[] = [];
    await time.settled(
      a.lock('x').run(async () => {
        waiting.push(a.lock('y').acquire());
        // Call `acquire()` from the async context of the `run()` callback, but only after `run()` has released `x`.
        void sleep(world, 1_000).then(() => waiting.push(a.lock('y').acquire(DETECT)));
        await sleep(world, 500);
      }),
    );
    await time.advance(4 * TTL);
    expect(waiting).toHaveLength(2);
    expect(world.requests.filter(on('a', 'get', session))).toEqual([]);
    await time.settled(y.release());
    for (const held of waiting) await world.acquireAndRelease(held);
  });

  it('sends no requests for a waiter that holds no lock, and only a few for a waiter that holds one', async () => {
    const { world, time, a, b } = new World();
    const y = await time.settled(b.lock('y').acquire());
    const gets = (name: string): number => world.requests.filter(on('a', 'get', name)).length;
    const alone = a.lock('y').acquire({ ...DETECT, timeout: 2 * TTL });
    await time.settled(rejection(alone));
    const before = { y: gets('y'), session: gets(sessionOf(world, 'b').metadata.name) };
    const running = a.lock('x').run(() => a.lock('y').run(() => 'done'));
    await time.advance(4 * TTL + 1_000);
    expect(sessionOf(world, 'a').metadata.annotations?.[WAITS_ANNOTATION]).toMatch(
      /^1:inside:default\/y:\w+-\d+:\w+-\d+$/,
    );
    // The waiter checks for a cycle after one TTL and after three TTLs. Each check reads the holder's session once.
    expect(gets(sessionOf(world, 'b').metadata.name) - before.session).toBe(2);
    await time.settled(y.release());
    expect(await time.settled(running, TTL)).toBe('done');
    await time.advance(TTL);
    expect(sessionOf(world, 'a').metadata.annotations?.[WAITS_ANNOTATION]).toBeUndefined();
  });
});
