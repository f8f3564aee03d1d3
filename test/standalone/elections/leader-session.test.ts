import { describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { leaderSessionOf } from '../../../src/protocol/leader-session.ts';
import { annotated, LEADER_SESSION_ANNOTATION } from '../../../src/protocol/lease.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import type { SentRequest } from '../sim/world/network.ts';
import { contested, leaseOf } from '../support/world/candidates.ts';
import {
  deleteSessions,
  MINUTE,
  must,
  on,
  rejection,
  sessionOf,
  TTL,
} from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

/** A leader is silent this long after its last renewal. */
const SILENT_MS = 7_500;
const TIMED_OUT = { kind: 'lose-request', after: 30 } as const;

type Work = (held: { readonly signal: AbortSignal }) => Promise<unknown>;

const readsSession = (request: SentRequest): boolean =>
  request.process === 'b' && request.name.startsWith('a-');

/** `a` leads and holds the lock `x`, and has just renewed its term. `b` stands by. */
async function leaderWithLock() {
  const { world, time, a, b, term, waiting } = await contested(1_000);
  const held = await time.settled(a.process.acquire('x'));
  await time.advance(TTL - 900);
  return { world, time, a: a.process, b: b.process, term, held, waiting };
}

describe.each([15, 300])('with a TTL of %i s and no proof of death', (seconds) => {
  it.each<[string, (leasehold: Leasehold, work: Work) => Promise<unknown>]>([
    ['a lock', (one, work) => one.lock('x').run(work)],
    ['the last permit', (one, work) => one.semaphore('x', { permits: 1 }).run(work)],
    ['lockAll', (one, work) => one.lockAll(['x', 'y']).run(work)],
    [
      'a lock that is tried each second',
      async (one, work) => {
        for (;;) {
          await one.lock('x').tryRun(work);
          await new Promise<void>((resolve) => one.clock.schedule(1_000, resolve));
        }
      },
    ],
  ])('%s inside a leader passes on without a second TTL', async (_, take) => {
    await using cluster = new TestCluster();
    const ttl = seconds * 1_000;
    const heldAt: number[] = [];
    const work: Work = ({ signal }) => {
      heldAt.push(cluster.now);
      return untilAborted(signal);
    };
    const [first, second] = [cluster.process('first', { ttl }), cluster.process('second', { ttl })];
    for (const { leasehold } of [first, second]) {
      const leading = leasehold.election('leader', { ttl }).run(() => take(leasehold, work));
      leading.catch(() => undefined);
      await cluster.advance('30500ms');
    }
    const crashedAt = cluster.now;
    first.crash();
    await cluster.advance(2 * ttl + MINUTE);
    const waitedMs = (heldAt[1] ?? Infinity) - crashedAt;
    expect(waitedMs).toBeGreaterThan(ttl);
    expect(waitedMs).toBeLessThan(ttl + SILENT_MS + 1_000);
  });
});

describe('the annotation', () => {
  it('names the session of the leader for as long as it has one', async () => {
    const { world, time, held } = await leaderWithLock();
    const { name, uid } = sessionOf(world, 'a').metadata;
    expect(leaderSessionOf(leaseOf(world))).toEqual({ session: name, sessionUid: uid });
    await time.settled(held.release());
    await time.advance(3 * MINUTE);
    expect(leaderSessionOf(leaseOf(world))).toBeUndefined();
  });

  it('does not outlast the term', async () => {
    const { world, time, term, waiting } = await leaderWithLock();
    await time.settled(Promise.all([term.resign(), waiting]));
    expect(leaderSessionOf(leaseOf(world))).toBeUndefined();
  });

  it.each(['', 'a-1', 'a-1 ', '../pods/x uid', '.. uid', 'a-1?watch=1 uid', 'a-1 uid more'])(
    'is ignored if it is %j',
    (text) => {
      const lease = annotated({ metadata: { name: 'x' } }, { [LEADER_SESSION_ANNOTATION]: text });
      expect(leaderSessionOf(lease)).toBeUndefined();
    },
  );
});

describe('a standby', () => {
  it('sends no request for the session of a healthy leader', async () => {
    const { world, time } = await leaderWithLock();
    await time.advance(10 * MINUTE);
    expect(world.requests.filter(readsSession)).toEqual([]);
  });

  it('reads the session of a dead leader once, and does not revoke it unless it needs a lock', async () => {
    const { world, time, a } = await leaderWithLock();
    a.crash();
    await time.advance(10 * MINUTE);
    expect(world.requests.filter(readsSession)).toMatchObject([{ verb: 'get' }]);
  });

  it('reads the session once if the dead process has led many elections', async () => {
    const { world, time, a, b } = new World();
    await time.settled(a.acquire('x'));
    for (let index = 0; index < 10; index += 1) {
      await time.settled(a.lead(a.election(`leader-${index}`)));
      void b.lead(b.election(`leader-${index}`));
      await time.advance(450);
    }
    await time.advance(TTL);
    a.crash();
    await time.advance(MINUTE);
    expect(b.eventsOf('leader-silent')).toHaveLength(10);
    expect(world.requests.filter(readsSession)).toHaveLength(1);
  });

  it('does not read the session while the API server is slow', async () => {
    const { world, time, a, b } = await leaderWithLock();
    world.injectEach(on('b', 'get'), { kind: 'slow', there: 1, back: 1_000 });
    a.crash();
    await time.advance(MINUTE);
    expect(b.eventsOf('leader-silent')).toHaveLength(1);
    expect(world.requests.filter(readsSession)).toEqual([]);
  });

  it('waits a whole TTL for the lock if its read of the session has failed', async () => {
    const { world, time, a, b, waiting } = await leaderWithLock();
    const stop = world.injectEach(readsSession, TIMED_OUT);
    a.crash();
    await time.settled(waiting);
    stop();
    expect((await world.timed(b.acquire('x'))).took).toBeGreaterThanOrEqual(TTL);
  });

  it('leaves the lock to a former leader that still renews its session', async () => {
    const { world, time, b, held, waiting } = await leaderWithLock();
    world.injectEach(on('a', 'replace', 'controller'), TIMED_OUT);
    await time.settled(waiting);
    await time.advance(MINUTE);
    expect(world.requests.filter(readsSession)).toHaveLength(1);
    expect(await time.settled(b.tryAcquire('x'))).toBeUndefined();
    void b.acquire('x');
    await time.advance(MINUTE);
    expect(held.valid).toBe(true);
  });

  it('counts the TTL from its own read if the session was renewed after the term', async () => {
    const { world, time, a, b } = await leaderWithLock();
    world.injectEach(on('a', 'replace', 'controller'), TIMED_OUT);
    await time.advance(SILENT_MS - 500);
    a.crash();
    await time.advance(1_000);
    const readAt = must(world.requests.find(readsSession)).at;
    await time.settled(b.acquire('x'));
    expect(time.now - readAt).toBeGreaterThanOrEqual(TTL);
    expect(time.now - readAt).toBeLessThan(TTL + 1_000);
  });

  it("counts the entry's TTL for a session that was already deleted", async () => {
    const { world, time, a, b, waiting } = await leaderWithLock();
    a.crash();
    deleteSessions(world, a);
    await time.settled(waiting);
    const entry = must(recordIn(world.store.peek('x'))?.holders[0]);
    expect(b.deaths.freeInMs(entry)).toBeCloseTo(TTL - SILENT_MS, -3);
    const readAt = must(world.requests.find(readsSession)).at;
    await time.settled(b.acquire('x'));
    expect(time.now - readAt).toBeGreaterThanOrEqual(TTL);
    expect(time.now - readAt).toBeLessThan(TTL + 1_000);
  });

  it('does not report a leader as dead that has recovered', async () => {
    const { world, time, a, b, held } = await leaderWithLock();
    // The session is then so old that an ordinary read would mark it as silent.
    const stop = world.injectEach(on('a', 'replace'), TIMED_OUT);
    await time.advance(SILENT_MS + 200);
    stop();
    await time.advance(MINUTE);
    expect([held.valid, a.eventsOf('leadership-lost')]).toEqual([true, []]);
    expect(world.requests.filter(readsSession)).toHaveLength(1);
    for (const timeout of [200, TTL]) {
      const error = await time.settled(rejection(b.acquire('x', { timeout })));
      expect(String(error)).not.toContain('seems dead');
    }
    expect(b.eventsOf('holder-silent')).toEqual([]);
  });
});
