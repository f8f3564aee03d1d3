import { describe, expect, it } from 'vitest';
import { changeLine } from '../../../src/admin/commands/watch/change-line.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { ChangeTracker } from '../../../src/inspect/changes.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import type { Change } from '../../../src/inspect/views.ts';
import {
  AT,
  ago,
  entry,
  lease,
  lock as lockLease,
  session as sessionLease,
} from '../support/leases.ts';

/**
 * Creates a `ChangeTracker` with a manual clock. Also returns helpers that pass Leases to the tracker and read the
 * reported changes.
 */
function setUp() {
  let now = 0;
  const changes: Change[] = [];
  const clock = { now: () => now, wall: () => AT + now, schedule: () => () => undefined };
  const tracker = new ChangeTracker(clock, (change) => changes.push(change));
  const taken = (): Change[] => changes.splice(0);
  return {
    tracker,
    wait: (seconds: number) => (now += seconds * 1_000),
    list: (...leases: Lease[]) => tracker.listed({ facts: leases.map(factsOf), at: AT + now }),
    write: (one: Lease) => tracker.written(factsOf(one)),
    remove: (one: Lease) => tracker.deleted(factsOf(one)),
    /** Builds the session Lease of a process, renewed just now. The session of the process `a` is named `a-0`. */
    session: (process: string, holderIdentity = process) =>
      sessionLease(`${process}-0`, -now / 1_000, {}, { holderIdentity }),
    /**
     * Returns the changes reported since the last call, without `kind`, `time`, `namespace`, `lease` and null values.
     */
    told: () =>
      taken().map(({ kind: _, time: _time, namespace: _namespace, lease: _lease, ...rest }) =>
        Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== null)),
      ),
    lines: () =>
      taken().map((change) =>
        changeLine(change, { namespaces: false }).slice('hh:mm:ss.mmm  '.length),
      ),
  };
}

/** Builds the Lease of a lock. The holder and all waiters were added one minute ago. */
function lock(holder: string | undefined, ...queue: string[]): Lease {
  const words = { seen: 1, since: ago(60) };
  return lockLease('lock', {
    ...(holder && { [`holder/${holder}-1`]: entry(`${holder}-0`, words) }),
    ...Object.fromEntries(queue.map((one) => [`queue/${one}-1`, entry(`${one}-0`, words)])),
  });
}

function election(holderIdentity: string, leaseTransitions = 1): Lease {
  const times = { leaseDurationSeconds: 15, acquireTime: ago(60), renewTime: ago(0) };
  return lease('election', {}, { holderIdentity, leaseTransitions, ...times });
}

describe('for a lock, the change tracker', () => {
  it('reports when callers acquire, wait, are granted the lock, cancel and release, with the durations', () => {
    const { list, write, remove, session, wait, told: reported } = setUp();
    list(session('a'), session('b'), session('c'));
    write(lock('a'));
    wait(1);
    write(lock('a', 'b'));
    write(lock('a', 'b', 'c'));
    wait(2);
    write(lock('b', 'c'));
    wait(1);
    write(lock('b'));
    remove(lock('b'));
    const of = (process: string): object => ({
      name: 'lock',
      attempt: `${process}-1`,
      session: `${process}-0`,
      process,
      mode: 'exclusive',
    });
    expect(reported()).toEqual([
      { type: 'acquired', ...of('a') },
      { type: 'waiting', ...of('b'), position: 1 },
      { type: 'waiting', ...of('c'), position: 2 },
      { type: 'released', ...of('a'), heldSeconds: 3 },
      { type: 'granted', ...of('b'), from: 'a-0', waitedSeconds: 2 },
      { type: 'gave-up', ...of('c'), waitedSeconds: 3 },
      { type: 'released', ...of('b'), heldSeconds: 1 },
    ]);
  });

  it('reports a lost lock with the reason for the loss', () => {
    const { list, write, remove, session, told: reported } = setUp();
    list(session('a'), session('b'), lock('a', 'b'));
    write(session('a', ''));
    write(lock('b'));
    remove(session('b'));
    remove(lock('b'));
    expect(reported()).toMatchObject([
      { type: 'session-revoked', session: 'a-0', process: 'a' },
      { type: 'lost', session: 'a-0', reason: 'session revoked', heldSeconds: 60 },
      { type: 'granted', session: 'b-0', from: 'a-0', waitedSeconds: 60 },
      { type: 'session-ended', session: 'b-0' },
      { type: 'lost', session: 'b-0', reason: 'session missing', heldSeconds: 0 },
    ]);
  });

  it('reports no duplicates after a repeated event or a relist', () => {
    const { list, write, session, told: reported } = setUp();
    list(session('a'));
    write(lock('a'));
    reported();
    write(lock('a'));
    list(lock('a'), session('a'));
    list(lock('a'), session('a'));
    expect(reported()).toEqual([]);
  });

  it('reports the differences after a relist, and does not report a lock as lost if it was released in between', () => {
    const { list, session, told: reported } = setUp();
    list(session('a'), session('b'), lock('a', 'b'));
    list(session('b'), session('c'), lock('b', 'c'));
    expect(reported()).toMatchObject([
      { type: 'session-began', session: 'c-0' },
      { type: 'released', session: 'a-0' },
      { type: 'granted', session: 'b-0', from: 'a-0' },
      { type: 'waiting', session: 'c-0' },
      { type: 'session-ended', session: 'a-0' },
    ]);
  });

  it('reports a malformed holder annotation once', () => {
    const { list, write, told: reported } = setUp();
    list();
    write(lockLease('lock', { 'holder/x-1': '?' }));
    write(lockLease('lock', { 'holder/x-1': '?' }));
    expect(reported()).toMatchObject([{ type: 'unreadable', attempt: 'x-1' }]);
  });

  it('reports the permits of each semaphore holder, and changes of the permit limit', () => {
    const { list, write, session, lines } = setUp();
    list(session('a'), session('b'), session('c'));
    const permits = (of: string, weight: number) => entry(of, { mode: 'permit', weight, of: 5 });
    const first = { 'holder/0a-1': permits('a-0', 3) };
    const resized = { 'leasehold.dev/permits': 'limit=8 stated=5' };
    const next = `${permits('b-0', 4)} seen=1`;
    write(lockLease('gpu', first));
    write(lockLease('gpu', { ...first, 'queue/0b-1': next }));
    write(lockLease('gpu', { ...first, 'queue/0b-1': next, ...resized }));
    write(lockLease('gpu', { ...first, 'holder/0b-1': next, ...resized }));
    write(lockLease('gpu', resized));
    write(lockLease('gpu'));
    write(lockLease('config', { 'holder/0c-1': entry('c-0', { mode: 'shared' }) }));
    expect(lines().map((line) => line.replace(/ +/g, ' '))).toEqual([
      'acquired gpu a-0 (3 permits)',
      'waiting gpu b-0 (4 permits), place 1',
      'resized gpu 8 permits, its programs state 5',
      'granted gpu b-0 (4 permits), after 0ms',
      'released gpu a-0 (3 permits), for 0ms',
      'released gpu b-0 (4 permits), for 0ms',
      'resized gpu 5 permits, as its programs state',
      'acquired config c-0 (reader)',
    ]);
  });
});

describe('for a session, the change tracker', () => {
  it("reports the session's start and end, but not the deletion of a revoked session", () => {
    const { list, write, remove, session, wait, told: reported } = setUp();
    list();
    write(session('a'));
    wait(2);
    remove(session('a'));
    write(session('b'));
    write(session('b', ''));
    remove(session('b', ''));
    expect(reported()).toMatchObject([
      { type: 'session-began', session: 'a-0' },
      { type: 'session-ended', session: 'a-0', heldSeconds: 2 },
      { type: 'session-began', session: 'b-0' },
      { type: 'session-revoked', session: 'b-0' },
    ]);
  });

  it('reports a missed renewal once, and also reports the late renewal', () => {
    const { tracker, list, write, session, wait, told: reported } = setUp();
    list();
    write(session('a'));
    reported();
    wait(15);
    tracker.tick(() => true);
    expect(reported()).toEqual([]);
    wait(1);
    tracker.tick(() => true);
    tracker.tick(() => true);
    expect(reported()).toMatchObject([{ type: 'session-overdue', session: 'a-0' }]);
    write(session('a'));
    expect(reported()).toMatchObject([{ type: 'session-renewed', session: 'a-0' }]);
  });

  it('ignores a renewal that was missed before tracking started, and a missed renewal that no read has confirmed', () => {
    const { tracker, list, session, wait, told: reported } = setUp();
    const stale = session('stale');
    wait(20);
    list(stale, session('a'));
    tracker.tick(() => true);
    wait(20);
    tracker.tick(() => false);
    expect(reported()).toEqual([]);
  });
});

describe('for an election, the change tracker', () => {
  it('reports leader changes, resignations and resign requests', () => {
    const { list, write, remove, told: reported } = setUp();
    list(election('a'));
    write(election('b', 2));
    const asked = election('b', 2);
    asked.metadata.annotations = { 'leasehold.dev/resign': 'b/2', 'leasehold.dev/resign-to': 'c' };
    write(asked);
    write(election('', 2));
    write(election('c', 3));
    remove(election('c', 3));
    expect(reported()).toMatchObject([
      { type: 'leading', process: 'b', from: 'a', heldSeconds: 60 },
      { type: 'resign-requested', process: 'b', reason: 'in favour of c' },
      { type: 'resigned', process: 'b' },
      { type: 'leading', process: 'c' },
      { type: 'resigned', process: 'c', reason: 'the Lease was deleted' },
    ]);
  });

  it('reports a leader that has not renewed in time', () => {
    const { tracker, list, wait, told: reported } = setUp();
    list(election('a'));
    wait(16);
    tracker.tick(() => true);
    expect(reported()).toMatchObject([{ type: 'leader-overdue', process: 'a' }]);
  });
});
