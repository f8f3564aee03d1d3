import { describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { withTiming } from '../../../src/protocol/renewal-timing.ts';
import type { LockView } from '../../../src/inspect/views.ts';
import {
  ago,
  described,
  entry,
  listed,
  lock as lockLease,
  snapshotOf,
  session,
  views,
} from '../support/leases.ts';

const PODS = { a: 'train-x2kq4-1f9a3c21', b: 'train-9pl2c-5e0c44aa', c: 'train-m8w6j-0d91b7f2' };

type PodKey = keyof typeof PODS;

/** A holder or waiter: its Pod, its age in seconds, and its mode. */
type EntrySpec = readonly [
  who: PodKey,
  seconds: number,
  mode?: string,
  more?: Record<string, string>,
];

const reader = (who: PodKey, seconds: number, more = {}): EntrySpec => [
  who,
  seconds,
  'shared',
  more,
];
const permits = (who: PodKey, weight: number, seconds: number): EntrySpec => [
  ...([who, seconds, 'permit'] as const),
  { weight: String(weight), of: '5' },
];

function lock(
  name: string,
  holders: readonly EntrySpec[],
  queue: readonly EntrySpec[] = [],
  limit = '',
): Lease {
  const entries = (kind: string, specs: readonly EntrySpec[]) =>
    specs.map(([who, seconds, mode = 'exclusive', more], index) => {
      const id = `${PODS[who].slice(-8)}-${index + 1}`;
      const words = kind === 'queue' ? { seen: index } : { fence: `8123${seconds}` };
      return [`${kind}/${id}`, entry(PODS[who], { mode, since: ago(seconds), ...more, ...words })];
    });
  return lockLease(name, {
    ...(Object.fromEntries([...entries('holder', holders), ...entries('queue', queue)]) as object),
    ...(limit && { 'leasehold.dev/permits': `limit=${limit} stated=5` }),
  });
}

function sessionOf(who: PodKey, renewed = 3, ttl = 15): Lease {
  return session(
    PODS[who],
    renewed,
    { creationTimestamp: ago(120) },
    { leaseDurationSeconds: ttl },
  );
}

const SESSIONS = [sessionOf('a'), sessionOf('b'), sessionOf('c')];

function viewOf(lease: Lease, sessions = SESSIONS): LockView {
  return views(lease, ...sessions)[0] as LockView;
}

function describeLock(lease: Lease, sessions = SESSIONS, restarted?: readonly string[]): string[] {
  return described(snapshotOf(lease, ...sessions), undefined, restarted);
}

/** The lines of the "What to do" section of `leasehold describe`. */
function adviceOn(lease: Lease, sessions?: Lease[], restarted?: readonly string[]): string[] {
  const lines = describeLock(lease, sessions, restarted);
  return lines.slice(lines.indexOf('What to do') + 1);
}

describe('a lock, semaphore or group', () => {
  it('is listed with its number of readers or permits', () => {
    const snapshot = snapshotOf(
      lock('config', [reader('a', 8), reader('b', 90), reader('c', 1)]),
      lock('gpu', [permits('a', 2, 8)], [permits('b', 4, 5)]),
      lock('disk', [permits('a', 2, 8), permits('b', 1, 2)], [], '8'),
      lock('idle', [], [], '1'),
      lock('one', [['c', 2]], [reader('a', 1)]),
      ...SESSIONS,
    );
    expect(listed(snapshot, 'lock')).toEqual([
      'LOCK    HOLDER                    STATE  HELD  WAITERS  LONGEST',
      'config  3 readers                 held   90s   0        -',
      'gpu     2 of 5 permits            held   8s    1        5s',
      'disk    3 of 8 permits (resized)  held   8s    0        -',
      'idle    0 of 1 permit (resized)   free   -     0        -',
      'one     train-m8w6j-0d91b7f2      held   2s    1        1s',
    ]);
  });

  it('gets advice in `leasehold describe` if a live holder blocks waiters', () => {
    expect(adviceOn(lock('config', [reader('a', 10), reader('b', 90)], [['c', 12]]))).toEqual([
      '  Cause: the queue of lock config has not moved for 10s: train-x2kq4, train-9pl2c hold it, and 1 waiter is queued.',
      '  If train-9pl2c should have finished by now, request a release:',
      '  leasehold release config --ask -n ns',
      '  If the holder hangs, restart it: terminate process train-9pl2c.',
      '  Force the release only if the holder has exited and still holds the lock:',
      '  leasehold release config --force --attempt 5e0c44aa-2 -n ns',
    ]);
    const soon = lock('config', [reader('b', 90)], [['c', 9]]);
    expect(describeLock(soon)).not.toContain('What to do');
  });

  const disk = lock('disk', [['a', 400]], [['b', 390]]);

  it.each([
    [27, false],
    [28, true],
  ])('has missed a stated renewal interval of 20 s after %i s: %s', (age, isMissed) => {
    const timed = withTiming(sessionOf('a', age, 300), {
      renewEveryMs: 20_000,
      validForMs: 240_000,
    });
    const lines = describeLock(disk, [timed, sessionOf('b')]);
    expect(lines.some((line) => line.includes('has missed a renewal'))).toBe(isMissed);
  });

  it('gets advice in `leasehold describe` if a holder with a long TTL misses renewals', () => {
    const sessions = [sessionOf('a', 350, 600), sessionOf('b')];
    expect(describeLock(disk, sessions)).toContain(
      '  Session   silent: has missed a renewal, 4m10s of its ttl left, 2m old',
    );
    expect(adviceOn(disk, sessions)).toEqual([
      '  Cause: train-x2kq4 holds lock disk, and has probably ended: it last renewed 5m50s ago; 1 waiter is queued. This resolves itself within about 4m10s.',
      '  If the process has exited, revoke its session:',
      '  leasehold revoke train-x2kq4-1f9a3c21 -n ns',
    ]);
  });

  it("gets advice in `leasehold describe` if the holder's container has restarted", () => {
    expect(adviceOn(disk, SESSIONS, [PODS.a])).toEqual([
      '  Cause: train-x2kq4 holds lock disk, and has ended: its container was restarted; 1 waiter is queued. This resolves itself within about 12s.',
      '  To free all locks of that process:',
      '  leasehold revoke train-x2kq4-1f9a3c21 --now -n ns',
    ]);
  });

  it('gets advice in `leasehold describe` if the first waiter does not acquire the free lock', () => {
    expect(adviceOn(lock('disk', [], [['b', 50]]))).toEqual([
      '  Cause: the queue of lock disk has not moved for 50s: the lock is available to train-9pl2c, but that waiter does not take it, and the reason is unknown.',
      '  Look for failed API requests in the log of the waiter.',
      '  If no request has failed, restart the waiter: terminate process train-9pl2c.',
    ]);
  });

  it('is shown as a group if all holders are marked as members', () => {
    const data = '{"address":"10.0.0.7:80","note":"a\\u0020b"}';
    const members = [reader('a', 8, { member: '1', data }), reader('b', 2, { member: '1' })];
    const workers = lock('workers', members);
    expect(listed(snapshotOf(workers, ...SESSIONS), 'lock')).toEqual([
      'LOCK     HOLDER     STATE  HELD  WAITERS  LONGEST',
      'workers  2 members  held   8s    0        -',
    ]);
    const lines = describeLock(workers);
    expect(lines).toContain('Members     2');
    expect(lines).toContain('  Metadata  {"address":"10.0.0.7:80","note":"a b"}');
    const mixed = lock('mixed', [reader('a', 8, { data }), reader('b', 2)]);
    expect(listed(snapshotOf(mixed, ...SESSIONS), 'lock')[1]).toContain('2 readers');
    expect(viewOf(mixed).holders.map(({ metadata }) => metadata)).toEqual([
      { address: '10.0.0.7:80', note: 'a b' },
      null,
    ]);
  });

  it('is described with the permits or mode of each holder and waiter', () => {
    const gpu = lock('gpu', [permits('a', 3, 8), permits('b', 4, 2)], [permits('c', 5, 5)], '3');
    const lines = describeLock(gpu);
    expect(lines).toEqual([
      'Lock        gpu',
      'Namespace   ns',
      'State       held',
      'Permits     7 of 3 held, 4 over the limit: their holders keep them',
      'Resized     to 3 permits; its programs are configured with 5',
      '',
      'Holder      train-x2kq4-1f9a3c21',
      '  Process   train-x2kq4',
      '  Held      for 8s, since 2026-11-21 09:30:05Z',
      '  Session   live: 12s of its ttl left, 2m old',
      '  Attempt   1f9a3c21-1, 3 permits',
      '  Fence     5324013568',
      '',
      'Holder      train-9pl2c-5e0c44aa',
      '  Process   train-9pl2c',
      '  Held      for 2s, since 2026-11-21 09:30:11Z',
      '  Session   live: 12s of its ttl left, 2m old',
      '  Attempt   5e0c44aa-2, 4 permits',
      '  Fence     5323620352',
      '',
      'Queue       1 waiting, the longest for 5s; in queue order',
      '  #  SESSION               WAITED  MODE       STATE  TTL LEFT  ATTEMPT',
      '  1  train-m8w6j-0d91b7f2  5s      5 permits  live   12s       0d91b7f2-1',
      '',
      'Events      none',
      '',
      'What to do',
      '  Cause: lock gpu has too few permits (3): its next waiter train-m8w6j needs 5.',
      '  To raise the number of permits:',
      '  leasehold resize gpu --permits 5 --stated 5 -n ns',
    ]);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
    const config = describeLock(lock('config', [reader('a', 8), reader('b', 2)], [['c', 5]]));
    expect(config).toContain(
      'Readers     2; a writer waits until all readers have released the lock',
    );
    expect(config).toContain('  Attempt   1f9a3c21-1, mode shared');
    expect(config.filter((line) => line.includes('exclusive'))).toEqual([
      '  1  train-m8w6j-0d91b7f2  5s      exclusive  live   12s       0d91b7f2-1',
    ]);
  });

  it('has its mode and permits in the JSON view', () => {
    expect(viewOf(lock('gpu', [permits('a', 3, 8)], [permits('b', 1, 1)], '0'))).toMatchObject({
      mode: 'permit',
      permits: { held: 3, limit: 0, stated: 5, resized: true },
      holders: [{ mode: 'permit', permits: 3, statedPermits: 5 }],
      queue: [{ permits: 1 }],
    });
    expect(viewOf(lock('config', [reader('a', 8)]))).toMatchObject({
      mode: 'shared',
      permits: null,
      holders: [{ mode: 'shared', permits: null, statedPermits: null }],
    });
    // The semaphore was resized from 5 to 9 permits. A resize applies only to holders that are configured with the
    // original count, and this holder is configured with 4.
    const of4 = lock('gpu', [['a', 8, 'permit', { weight: '3', of: '4' }]], [], '9');
    expect(viewOf(of4)).toMatchObject({ permits: { limit: 4, stated: 4, resized: false } });
  });

  it('is listed only once for a session that has acquired it several times', () => {
    const [, ofSession] = views(lock('gpu', [permits('a', 1, 8), permits('a', 1, 8)]), ...SESSIONS);
    expect(ofSession).toMatchObject({ holds: ['gpu'], waitsFor: [] });
  });
});
