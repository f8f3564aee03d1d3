import { beforeEach, describe, expect, it } from 'vitest';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { noticesOf } from '../../../src/operator/events/event-writer.ts';
import type { Report } from '../../../src/operator/events/report.ts';
import { findHolder, releaseHolder } from '../../../src/admin/repair/release-by-force.ts';
import { reclaim } from '../../../src/supervisor/reclaim.ts';
import { must } from '../support/world/helpers.ts';
import { OperatorWorld, type TestOperator, intercept } from './operator-world.ts';

/** Within this time, a waiter sees the holder's session expire and revokes that session. */
const EXPIRY_MS = 20_000;
const STUCK_CHECK_MS = 16_000;
/** How long a queue must make no progress before the operator reports it as stuck: 20 times the TTL of 15 s. */
const STUCK_MS = 300_000;

let world: OperatorWorld;
let leader: TestOperator;

beforeEach(() => {
  world = new OperatorWorld();
  leader = world.leader();
});

function reportsOf<Type extends Report['type']>(type: Type): Extract<Report, { type: Type }>[] {
  const isOf = (report: Report): report is Extract<Report, { type: Type }> => report.type === type;
  return leader.reports.filter(isOf);
}

/** Returns the Kubernetes Events for everything that the operator has reported, each as `type reason kind name`. */
function events(): string[] {
  return leader.reports.flatMap(noticesOf).map(({ subject, notice }) => {
    return `${notice.type} ${notice.reason} ${subject.kind} ${subject.name}`;
  });
}

function holderKey(): string {
  const annotations = world.lease('invoices')?.metadata.annotations ?? {};
  return Object.keys(annotations).find((key) => key.startsWith(HOLDER_PREFIX)) ?? '';
}

describe('a grant', () => {
  it("produces Events on the lock's Lease and on the waiter's Pod if the wait was long", async () => {
    const { waiter, held, next } = await world.holderAndWaiter(2_000);
    await held.release();
    await world.time.settled(next);
    await world.time.advance(10);
    expect(reportsOf('acquired')).toMatchObject([{ lock: 'invoices', pod: { uid: waiter.uid } }]);
    expect(events()).toEqual(['Normal Acquired Lease invoices', 'Normal LockAcquired Pod waiter']);
  });

  it('is not reported after a short wait', async () => {
    const holder = await world.pod('holder');
    const waiter = await world.pod('waiter');
    for (let turn = 0; turn < 20; turn += 1) {
      const held = await world.time.settled(holder.leasehold.lock('invoices').acquire());
      const next = waiter.leasehold.lock('invoices').acquire();
      await world.time.advance(100);
      await held.release();
      await (await world.time.settled(next)).release();
    }
    expect(leader.reports).toEqual([]);
  });
});

describe("the end of a lock's ownership", () => {
  it("produces Events on the lock's Lease and on the holder's Pod if the holder's session expired", async () => {
    const { holder, next } = await world.holderAndWaiter(12_000);
    world.crash(holder);
    await world.time.settled(next, EXPIRY_MS);
    await world.time.advance(10);
    expect(reportsOf('lost')).toMatchObject([
      { how: 'expired', lock: 'invoices', pod: { name: 'holder', uid: holder.uid } },
    ]);
    expect(events()).toEqual([
      'Normal Acquired Lease invoices',
      'Normal LockAcquired Pod waiter',
      'Warning Expired Lease invoices',
      'Warning LockLost Pod holder',
    ]);
  });

  it('is not reported as a lost lock if the operator itself freed the lock of a terminated container', async () => {
    const { holder, next } = await world.holderAndWaiter(12_000);
    await world.die(holder);
    await world.time.settled(next, 4_000);
    await world.time.advance(STUCK_CHECK_MS);
    expect(reportsOf('settled')).toHaveLength(1);
    expect(reportsOf('lost')).toEqual([]);
  });

  it.each([
    ['by the supervisor', true],
    ['by a waiter', false],
  ])(
    "produces a Reclaimed Event after the supervisor revokes the holder's session (lock handed over %s)",
    { tags: 'long' },
    async (_, isSettled) => {
      const { holder, next } = await world.holderAndWaiter(12_000);
      world.crash(holder);
      const { name, uid } = world.sessionOf('holder');
      const supervisor = world.process('supervisor', '');
      // The supervisor releases only the locks in this list. If the list names `other`, the waiter has to free
      // `invoices` itself. The supervisor then keeps the revoked session Lease, because a request for `other` may still
      // be in flight.
      const attempts = [{ lock: isSettled ? 'invoices' : 'other', id: `${name.slice(-8)}-1` }];
      const api = leaseApi(supervisor.requests, 'default', 5_000);
      const casContext = { api, clock: supervisor.host };
      const dead = { name, uid, ttl: 15, attempts };
      await world.time.settled(reclaim(casContext, dead, new AbortController().signal));
      await world.time.settled(next, EXPIRY_MS);
      await world.time.advance(1_000);
      expect(reportsOf('lost')).toMatchObject([{ how: 'ended', pod: { uid: holder.uid } }]);
      expect(events()).toContain('Normal Reclaimed Lease invoices');
      expect(events()).toContain('Warning LockLost Pod holder');
    },
  );

  it.each([
    ['removes the holder', {}, ''],
    [
      'replaces the holder',
      { [`${HOLDER_PREFIX}0c-1`]: 'v=1 session=x uid=x ttl=15 mode=exclusive' },
      'kubectl-edit',
    ],
  ])('is reported as stolen if a manual edit %s', async (_, added, by) => {
    await world.holderAndWaiter(2_000);
    const annotations = { [holderKey()]: null, ...added };
    await world.patchLease('invoices', { metadata: { annotations } }, 'kubectl-edit');
    await world.time.advance(1_000);
    expect(reportsOf('lost')).toMatchObject([{ how: 'stolen', by }]);
    expect(events()).toContain('Warning Stolen Lease invoices');
    expect(events()).toContain('Warning LockLost Pod holder');
  });

  it('produces only a Pod Event after "leasehold release --force", because that command writes the Lease Event itself', async () => {
    const { next } = await world.holderAndWaiter(2_000);
    const person = world.process('person', '');
    const casContext = { api: leaseApi(person.requests, 'default', 5_000), clock: person.host };
    const { holder } = await world.time.settled(findHolder(casContext, 'invoices'));
    await world.time.settled(releaseHolder(casContext, must(holder)));
    await world.time.settled(next);
    await world.time.advance(1_000);
    expect(reportsOf('lost')).toMatchObject([{ how: 'stolen', by: 'leasehold-repair' }]);
    expect(events().filter((one) => !one.includes('cquired'))).toEqual([
      'Warning LockLost Pod holder',
    ]);
  });

  it('is reported as stolen if the lock is deleted while it has a waiter', async () => {
    await world.holderAndWaiter(2_000);
    await world.deleteLease('invoices');
    await world.time.advance(1_000);
    expect(reportsOf('lost')).toMatchObject([{ how: 'stolen', by: '' }]);
  });

  it('is reported as stolen if the session is revoked by hand', async () => {
    const { next } = await world.holderAndWaiter(12_000);
    const blank = { spec: { holderIdentity: '' } };
    await world.patchLease(world.sessionOf('holder').name, blank, 'kubectl-patch');
    await world.time.settled(next, EXPIRY_MS);
    await world.time.advance(1_000);
    expect(reportsOf('lost')).toMatchObject([{ how: 'stolen', by: 'kubectl-patch' }]);
  });

  it('is not reported as stolen if the next waiter has a newer format version', async () => {
    const holder = await world.pod('holder');
    const held = await world.time.settled(holder.leasehold.lock('invoices').acquire());
    const newer = 'v=2 session=s uid=u ttl=15 mode=exclusive seen=1';
    const annotations = { 'queue.leasehold.dev/0b-1': newer };
    await world.patchLease('invoices', { metadata: { annotations } });
    await world.time.advance(12_000);
    await held.release();
    await world.time.advance(STUCK_CHECK_MS);
    expect(world.lease('invoices')?.spec?.holderIdentity).toBe('');
    expect(reportsOf('lost')).toEqual([]);
  });

  it('is not reported as stolen just because another client labeled the lock', async () => {
    const { holder } = await world.holderAndWaiter(2_000);
    const labels = { team: 'billing' };
    await world.patchLease('invoices', { metadata: { labels } }, 'kubectl-label');
    await world.time.advance(1_000);
    await world.time.settled(holder.leasehold.close());
    await world.time.advance(STUCK_CHECK_MS);
    expect(reportsOf('lost')).toEqual([]);
  });

  it(
    'makes the operator read only a few sessions per second, even if 150 locks are released at once',
    { tags: 'long' },
    async () => {
      const pods = await Promise.all(Array.from({ length: 150 }, (_, at) => world.pod(`p-${at}`)));
      const waiter = await world.pod('waiter');
      const holds = [];
      for (const { leasehold, name } of pods) {
        holds.push(await world.time.settled(leasehold.lock(name).acquire()));
      }
      const waits = pods.map(({ name }) => waiter.leasehold.lock(name).acquire());
      await world.time.advance(60_000);
      let reads = 0;
      intercept(leader.requests, (sent, send) => {
        if (sent.method === 'GET' && sent.path.includes('/leases/p-')) reads += 1;
        return send();
      });
      for (const held of holds) await held.release();
      await world.time.settled(Promise.all(waits), 1_000);
      await world.time.advance(2_000);
      expect(reads).toBeGreaterThan(0);
      expect(reads).toBeLessThanOrEqual(20 + 5 * 4);
    },
  );
});

describe('a stuck queue', () => {
  it('is reported once an hour, with the state of the holder', { tags: 'long' }, async () => {
    await world.holderAndWaiter(STUCK_MS - 20_000);
    expect(reportsOf('stuck')).toEqual([]);
    await world.time.advance(60_000);
    expect(reportsOf('stuck')).toMatchObject([
      {
        lock: 'invoices',
        behind: 'alive',
        problem: 'held-long',
        waiting: 1,
        pod: { name: 'waiter' },
      },
    ]);
    expect(events()).toEqual([
      'Warning WaiterStuck Lease invoices',
      'Warning WaiterStuck Pod waiter',
    ]);
    await world.time.advance(3_000_000);
    expect(reportsOf('stuck')).toHaveLength(1);
    await world.time.advance(700_000);
    expect(reportsOf('stuck')).toHaveLength(2);
  });

  it('is not reported if the lock changes holder within the time limit', async () => {
    const { holder, waiter, next } = await world.holderAndWaiter(STUCK_MS - 20_000);
    const third = await world.pod('third');
    const last = third.leasehold.lock('invoices').acquire();
    await world.time.advance(10);
    await world.time.settled(holder.leasehold.close());
    await world.time.settled(next);
    await world.time.advance(STUCK_MS - 20_000);
    expect(reportsOf('stuck')).toEqual([]);
    await world.time.settled(waiter.leasehold.close());
    await world.time.settled(last);
  });

  it.each([
    ['a free lock', {}, 'nobody'],
    ['a holder that cannot be read', { [`${HOLDER_PREFIX}0a-1`]: 'garbled' }, 'unreadable'],
    [
      'a session that is missing',
      { [`${HOLDER_PREFIX}0a-1`]: 'v=1 session=gone uid=gone ttl=3000 mode=exclusive' },
      'missing',
    ],
  ])('is reported with its cause if it is blocked by %s', async (_, holders, behind) => {
    await world.createLock('left', {
      // This waiter entry has format version 2. The operator must not modify newer entries, so the queue stays stuck.
      'queue.leasehold.dev/0b-1': 'v=2 session=s uid=u ttl=15 mode=exclusive seen=1',
      ...holders,
    });
    await world.time.advance(STUCK_MS + STUCK_CHECK_MS);
    expect(reportsOf('stuck')).toMatchObject([{ lock: 'left', behind }]);
  });
});

describe('a release that grants the lock to nobody is not reported as stolen', () => {
  it('if the last two readers release together', async () => {
    const lockOf = (name: string) => world.process(name, '').leasehold.readWriteLock('invoices');
    const first = await world.time.settled(lockOf('first').read.acquire());
    const second = await world.time.settled(lockOf('second').read.acquire());
    const next = lockOf('writer').write.acquire();
    await world.time.advance(2_000);
    await world.time.settled(Promise.all([first.release(), second.release(), next]));
    await world.time.advance(1_000);
    expect(reportsOf('lost')).toEqual([]);
  });

  it('if the lock is paused', async () => {
    const { held } = await world.holderAndWaiter(2_000);
    const annotations = { 'leasehold.dev/permits': 'limit=0 stated=1' };
    await world.patchLease('invoices', { metadata: { annotations } });
    await world.time.settled(held.release());
    await world.time.advance(1_000);
    expect([holderKey(), reportsOf('lost')]).toEqual(['', []]);
  });
});
