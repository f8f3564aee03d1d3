import { describe, expect, it } from 'vitest';
import { checkDeadlocks, checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import { judgeGuard } from '../../../src/admin/commands/doctor/check-guard.ts';
import {
  checkTtl,
  latencyOf,
  rateLatency,
} from '../../../src/admin/commands/doctor/check-latency.ts';
import { checkLeases } from '../../../src/admin/commands/doctor/check-leases.ts';
import {
  checkLockServers,
  recoveryOf,
  limitWarnings,
} from '../../../src/admin/commands/doctor/check-lock-servers.ts';
import { withPublished } from '../../../src/protocol/election-lease.ts';
import { judgeOperator } from '../../../src/admin/commands/doctor/check-operator.ts';
import { judgePermissions } from '../../../src/admin/commands/doctor/check-permissions.ts';
import {
  checkClock,
  checkProgram,
  checkVersion,
  type VersionProbe,
} from '../../../src/admin/commands/doctor/check-server.ts';
import { blockingSessions } from '../../../src/inspect/observe-lock.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import type { PartitionStats } from '../../../src/lock-server/server/queries.ts';
import { AT, ago, entry, lease, lock, snapshotOf, session } from '../support/leases.ts';

function reached(
  body: VersionProbe['response']['body'],
  sentAt = AT,
  receivedAt = AT + 5,
): VersionProbe {
  return { response: { kind: 'done', body, serverTime: AT }, sentAt, receivedAt };
}

function check(...leases: readonly Lease[]) {
  return checkLeases(snapshotOf(...leases));
}

/** Matches any string that contains `part`. */
function containing(part: string): string {
  return expect.stringContaining(part) as string;
}

it('doctor rejects an unsupported Node version', () => {
  expect(checkProgram('28.1.0').level).toBe('good');
  expect(checkProgram('26.0.0').level).toBe('good');
  expect(checkProgram('25.9.0')).toMatchObject({ level: 'bad' });
  expect(checkProgram('24.24.0').remedy).toContain('Node 26');
});

describe('the API server check', () => {
  it('rates the Kubernetes version', () => {
    const level = (minor: string, major = '1') =>
      checkVersion(reached({ major, minor, gitVersion: `v${major}.${minor}.0` })).level;
    expect(level('36')).toBe('good');
    expect(level('35+')).toBe('good');
    expect(level('29')).toBe('info');
    expect(level('28')).toBe('warning');
    expect(level('0', '2')).toBe('warning');
    expect(checkVersion(reached({})).level).toBe('info');
  });

  it('reports clock skew only if it certainly exceeds one second', () => {
    const clock = (sentAt: number, receivedAt: number) =>
      checkClock(reached({}, sentAt, receivedAt));
    expect(clock(AT, AT + 5).level).toBe('good');
    expect(clock(AT + 900, AT + 990).level).toBe('good');
    expect(clock(AT + 1_900, AT + 1_990).level).toBe('good');
    expect(clock(AT - 60_000, AT + 60_000).level).toBe('good');
    expect(clock(AT + 4_000, AT + 4_005).message).toContain('3.0s or more ahead of');
    expect(clock(AT - 4_000, AT - 3_000).message).toContain('3.0s or more behind');
  });
});

describe('the latency check', () => {
  it('computes the median and p99', () => {
    const times = Array.from({ length: 200 }, (_, index) => 200 - index);
    expect(latencyOf(times)).toEqual({ median: 100, p99: 198 });
    expect(latencyOf([7])).toEqual({ median: 7, p99: 7 });
  });

  it('rates the p99 relative to the TTL', () => {
    const level = (p99: number, ttl: number) =>
      rateLatency('x', 'y', { median: 1, p99 }, ttl).level;
    expect(level(100, 15_000)).toBe('good');
    expect(level(1_000, 15_000)).toBe('warning');
    expect(level(3_000, 15_000)).toBe('bad');
    expect(level(100, 2_000)).toBe('warning');
  });

  it('computes the longest outage that a TTL tolerates', () => {
    const latency = { median: 1, p99: 5 };
    expect(checkTtl(15_000, latency)).toMatchObject({
      level: 'good',
      data: { toleratedOutageSeconds: 6.49 },
    });
    expect(checkTtl(300_000, undefined).data).toMatchObject({ toleratedOutageSeconds: 219.5 });
    expect(checkTtl(2_000, latency).level).toBe('warning');
    expect(checkTtl(2_000, { median: 500, p99: 600 }).level).toBe('bad');
    expect(checkTtl(15_000, undefined).level).toBe('good');
  });
});

describe('the permission check', () => {
  const levels = (allowed: Parameters<typeof judgePermissions>[0]) =>
    judgePermissions(allowed, 'billing').map(({ level }) => level);

  it('reports level `good` if everything is allowed, and `info` if access reviews fail', () => {
    expect(new Set(levels(() => true))).toEqual(new Set(['good']));
    expect(new Set(levels(() => undefined))).toEqual(new Set(['info']));
  });

  it('reports level `bad` if neither locks nor elections can be used', () => {
    const findings = judgePermissions((_, verb) => verb !== 'create', 'billing');
    expect(findings[0]).toMatchObject({
      level: 'bad',
      message: 'locks (exec): not permitted to create leases',
      remedy:
        'add to a Role in namespace billing: { apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["get", "watch", "create", "update", "patch", "delete"] }',
    });
    expect(findings[1]?.level).toBe('bad');
  });

  it('accepts a human user with read-only access, and an application without the `list` permission', () => {
    const looks = (_: unknown, verb: string): boolean => ['get', 'list', 'watch'].includes(verb);
    const ofPerson = judgePermissions(looks, 'billing', false);
    expect(ofPerson.map(({ level }) => level)).not.toContain('bad');
    expect(ofPerson.map(({ level }) => level)).not.toContain('warning');
    expect(judgePermissions(looks, 'billing', true)[0]?.level).toBe('bad');
    const works = levels((_, verb) => verb !== 'list');
    expect(new Set(works)).toEqual(new Set(['good', 'info']));
  });

  it('reports missing lock permissions only as a warning if elections are permitted', () => {
    const needed = new Set(['get', 'watch', 'create', 'update']);
    const [locks, elections] = levels(
      (rule, verb) => rule.resource === 'leases' && needed.has(verb),
    );
    expect([locks, elections]).toEqual(['warning', 'good']);
  });
});

describe('the Lease check', () => {
  const unreadable = lock('x', { 'holder/0a-1': 'garbage' });

  it('reports sessions with overdue renewals, and suggests revoking such a session if it holds a lock', () => {
    const [silent] = check(
      session('a-1', 16),
      session('b-1', 15),
      session('c-1', 400),
      lock('x', { 'holder/1-1': entry('c-1') }),
    );
    expect(silent).toMatchObject({
      level: 'warning',
      remedy: 'if the process has exited, revoke its session: leasehold revoke c-1 -n ns',
      data: { sessions: 3, silent: ['a-1', 'c-1'] },
    });
    expect(check(session('a-1', 16))[0]?.message).toContain('none of which holds a lock');
  });

  it('reports a session that is older than its TTL and was never renewed', () => {
    const written = (name: string, seconds: number): Lease =>
      session(name, 0, { creationTimestamp: ago(seconds) }, { renewTime: null });
    expect(check(written('old-1', 16), written('new-1', 15))[0]).toMatchObject({
      level: 'warning',
      data: { sessions: 2, silent: ['old-1'] },
    });
  });

  it('reports revoked sessions that were not deleted', () => {
    const blank = (name: string, renewed: number): Lease =>
      session(name, renewed, {}, { holderIdentity: '' });
    expect(check(blank('a-1', 60), blank('b-1', 20))).toContainEqual(
      expect.objectContaining({ check: 'blank-sessions', level: 'info', data: { blank: ['a-1'] } }),
    );
  });

  it('reports locks whose session is missing or was recreated', () => {
    const orphaned = check(
      session('a-1'),
      lock('x', { 'holder/1-1': entry('gone-1') }),
      lock('y', { 'holder/1-1': entry('a-1', { uid: 'another' }) }),
      lock('z', { 'holder/1-1': entry('gone-2', { v: 2 }) }),
    );
    expect(orphaned.find(({ check }) => check === 'locks')).toMatchObject({
      level: 'warning',
      remedy: expect.stringMatching(
        /^no action is needed, .*: leasehold release x --force --attempt 1-1 -n ns$/,
      ) as string,
      data: { orphaned: ['x', 'y'] },
    });
    expect(orphaned.find(({ check }) => check === 'newer-entries')?.data).toEqual({
      locks: ['z'],
    });
  });

  it('reports entries that cannot be parsed', () => {
    const findings = check(unreadable, lock('y', { 'queue/0b-2': 'garbage' }));
    expect(findings.filter(({ check }) => check === 'unreadable')).toMatchObject([
      {
        level: 'bad',
        remedy: containing('leasehold release x --force --attempt 0a-1 -n ns'),
      },
      {
        level: 'warning',
        remedy: containing('kubectl annotate lease y -n ns queue.leasehold.dev/0b-2-'),
      },
    ]);
  });

  it('given a malformed holder annotation, suggests stopping the probable holder before removing the annotation', () => {
    const blocked = (silentFor: number) =>
      check(session('web-1-0a', silentFor), unreadable).find(({ level }) => level === 'bad');
    expect(blocked(1)).toMatchObject({
      message: containing('web-1 probably holds it, and is alive'),
      remedy:
        'stop the holder first, or the lock could have two holders: terminate process web-1; after the holder has exited, remove its annotation: leasehold release x --force --attempt 0a-1 -n ns',
    });
    expect(blocked(60)?.remedy).toMatch(/^find out who wrote the annotation/);
  });

  it('suggests commands with the name of the Lease, which needs no quotes', () => {
    const name = "x'; rm -rf $(pwd)";
    const bad = check(lock('x', { 'holder/0a-1': 'garbage', 'leasehold.dev/name': name })).find(
      ({ level }) => level === 'bad',
    );
    expect(bad?.remedy).toContain('leasehold release x --force');
  });
});

describe('the check for stuck objects', () => {
  const stuck = (...leases: readonly Lease[]) => checkStuck(snapshotOf(...leases));
  const HEALTHY = [{ level: 'good' }];
  /**
   * Builds a lock with one holder and one waiter. `held` and `waits` are the seconds for which they have held and
   * awaited the lock.
   */
  const waited = (held: number, waits: number, name = 'x', holder = 'a-1', waiter = 'b-1') =>
    lock(name, {
      'holder/1-1': entry(holder, { since: ago(held) }),
      'queue/1-2': entry(waiter, { seen: 1, since: ago(waits) }),
    });
  const SESSIONS = [session('a-1'), session('b-1')];

  it('reports a queue that a live holder has blocked for 20 TTLs', () => {
    expect(stuck(...SESSIONS, waited(301, 400))).toMatchObject([
      {
        level: 'warning',
        message: 'the queue of lock x has not moved for 5m1s: a holds it, and 1 waiter is queued',
        remedy: containing('request a release: leasehold release x --ask -n ns'),
        data: { lock: 'x', seconds: 301 },
      },
    ]);
    expect(stuck(...SESSIONS, waited(300, 400))).toMatchObject(HEALTHY);
    expect(stuck(...SESSIONS, waited(4_000, 300))).toMatchObject(HEALTHY);
  });

  it('given a live waiter, reports a holder that has a long TTL and misses renewals', () => {
    const killed = (silentFor: number): Lease =>
      session('a-1', silentFor, {}, { leaseDurationSeconds: 600 });
    expect(stuck(killed(310), session('b-1'), waited(320, 300))).toMatchObject([
      {
        level: 'warning',
        message:
          'a holds lock x, and has probably ended: it last renewed 5m10s ago; 1 waiter is queued. This resolves itself within about 5m',
        remedy: 'if the process has exited, revoke its session: leasehold revoke a-1 -n ns',
      },
    ]);
    expect(stuck(killed(260), session('b-1'), waited(320, 300))).toMatchObject(HEALTHY);
    expect(stuck(killed(580), session('b-1'), waited(320, 300))).toMatchObject([
      { message: containing('within about 5m') },
    ]);
    expect(stuck(session('a-1', 10), session('b-1'), waited(320, 300))).toMatchObject(HEALTHY);
    expect(stuck(killed(310), session('b-1', 60), waited(320, 310))).toMatchObject(HEALTHY);
  });

  it('reports a holder whose container has restarted', () => {
    const snapshot = snapshotOf(...SESSIONS, waited(100, 90));
    expect(blockingSessions(snapshot)).toMatchObject([{ lease: 'a-1' }]);
    expect(checkStuck(snapshot, false, new Map([['a-1', 'proven']]))).toMatchObject([
      { message: containing('has ended: its container was restarted') },
    ]);
  });

  it('reports an election whose leader has not renewed within the lease duration', () => {
    const election = (renewed: number): Lease => {
      const times = { leaseDurationSeconds: 15, renewTime: ago(renewed) };
      return lease('controller', {}, { holderIdentity: 'pod-1', leaseTransitions: 3, ...times });
    };
    expect(stuck(election(15))).toEqual([]);
    expect(stuck(election(90))).toMatchObject([{ data: { election: 'controller', seconds: 90 } }]);
  });

  describe('reports a job that', () => {
    /** A job that runs every 10 minutes and was created `seconds` ago. */
    const job = (seconds: number, last?: object, paused?: object): Lease => {
      const plan = { v: 1, everyMs: 600_000, atMostMs: 60_000, atLeastMs: 0 };
      const times = { tick: ago(seconds), began: ago(seconds), ended: ago(seconds) };
      const run = { v: 1, process: 'a', session: 'a-1', ...times, ...last };
      const annotations = Object.entries({ plan, last: last && run, paused })
        .filter(([, value]) => value !== undefined)
        .map(([key, value]) => [`schedule.leasehold.dev/${key}`, JSON.stringify(value)]);
      return lease('report', {
        labels: { 'leasehold.dev/role': 'state' },
        creationTimestamp: ago(seconds),
        annotations: Object.fromEntries(annotations) as Record<string, string>,
      });
    };
    const done = { outcome: 'done' };

    it('is due but has not started, regardless of earlier runs', () => {
      for (const last of [done, undefined]) {
        expect(stuck(job(300, last))).toMatchObject(HEALTHY);
        expect(stuck(job(700, last))).toMatchObject([
          { message: containing('and no process starts it'), data: { schedule: 'report' } },
        ]);
      }
      expect(stuck(job(700, done))).toMatchObject([{ data: { seconds: 613 } }]);
    });

    it('is paused, and has missed a scheduled run', () => {
      for (const last of [done, undefined]) {
        expect(stuck(job(500, last, {}))).toMatchObject(HEALTHY);
        expect(stuck(job(700, last, {}))).toMatchObject([
          { message: 'job report is paused, and has skipped its scheduled runs for 10m' },
        ]);
      }
      expect(stuck(job(700, done, { by: 'mia', reason: 'migration 42' }))).toMatchObject([
        { message: containing('job report is paused (by mia: migration 42), ') },
      ]);
      expect(stuck(job(700, done, { until: ago(30) }))).toMatchObject(HEALTHY);
    });

    it('has failed', () => {
      expect(stuck(job(300, { outcome: 'failed', message: 'no paper' }))).toMatchObject([
        {
          message:
            'the last run of job report ended with outcome failed (no paper), and is not retried',
          remedy: `find the reason in the log of a; when the cause is fixed, run the job: leasehold trigger report --tick ${new Date(ago(300)).toISOString().replace('.000', '')} -n ns`,
        },
      ]);
    });
  });

  it('reports a possible deadlock once it has lasted for 30 seconds', () => {
    const found = (waits: number) =>
      checkDeadlocks(
        snapshotOf(...SESSIONS, waited(100, waits), waited(100, waits, 'y', 'b-1', 'a-1')),
      );
    expect(found(20)).toEqual([]);
    expect(found(40)).toMatchObject([
      {
        check: 'deadlock',
        level: 'warning',
        data: { proof: 'possible' },
        message: expect.stringMatching(
          /^deadlock \(possible\): . holds lock . and waits for lock ., /,
        ) as string,
      },
    ]);
  });

  it('reports a possible deadlock after two TTLs if two TTLs are shorter than 30 seconds', () => {
    const sessions = ['a-1', 'b-1'].map((name) =>
      session(name, 1, {}, { leaseDurationSeconds: 3 }),
    );
    const found = (waits: number) =>
      checkDeadlocks(
        snapshotOf(...sessions, waited(9, waits), waited(9, waits, 'y', 'b-1', 'a-1')),
      );
    expect(found(6)).toEqual([]);
    expect(found(7)).toMatchObject([{ level: 'warning', data: { proof: 'possible' } }]);
  });

  it('does not report level `good` if another check has found a blocked lock', () => {
    expect(stuck(lock('x'))).toMatchObject(HEALTHY);
    expect(checkStuck(snapshotOf(lock('x')), true)).toEqual([]);
  });
});

describe('the lock server check', () => {
  const limits = { connections: 100, ofClient: 100, ofLock: 100, ofPartition: 100 };
  const healthy: PartitionStats = {
    epoch: 1,
    isRecovering: false,
    entries: 79,
    ofBusiestClient: 79,
    longestQueue: 79,
    connections: 79,
    limits,
  };

  it('reports level `bad` if the only server was killed', async () => {
    const labels = { 'leasehold.dev/role': 'server' };
    const annotations = { 'leasehold.dev/name': 'orders' };
    const snapshot = snapshotOf(
      lease('orders.server', { labels, annotations }),
      lock('orders.server.members', { 'holder/1-1': entry('a-1') }),
      session('a-1', 60),
    );
    expect(await checkLockServers({}, snapshot)).toMatchObject([
      {
        level: 'bad',
        message: 'lock server orders is not running: applications wait for its locks',
      },
    ]);
  });

  it('warns about limits that are almost reached', () => {
    expect(limitWarnings(healthy)).toEqual([]);
    expect(limitWarnings({ ...healthy, connections: 80 })).toHaveLength(1);
    const full = { ofBusiestClient: 100, longestQueue: 90, entries: 80 };
    expect(limitWarnings({ ...healthy, ...full })).toHaveLength(3);
  });

  it('warns while partitions are recovering', () => {
    const began = (secondsAgo: number): PartitionStats => {
      const epoch = Math.floor((AT - Date.UTC(2026, 0, 1)) / 1_000) - secondsAgo;
      return { ...healthy, isRecovering: true, epoch };
    };
    expect(recoveryOf('orders', [healthy, healthy], AT)).toBeUndefined();
    expect(recoveryOf('orders', [healthy, began(9), began(10)], AT)).toMatchObject({
      level: 'warning',
      message: expect.stringMatching(/^2 of 16 partitions .* for 10s so far/) as string,
      remedy: expect.stringMatching(/^no action is needed: /) as string,
    });
    expect(recoveryOf('orders', [began(300)], AT)?.remedy).toMatch(/^check the logs/);
  });
});

describe('the operator check', () => {
  const election = (namespace: string, renewed: number, holderIdentity = 'operator-1'): Lease => {
    const times = { leaseDurationSeconds: 8, renewTime: ago(renewed) };
    return lease('leasehold-operator', { namespace }, { holderIdentity, ...times });
  };
  const judged = (leases: readonly Lease[], namespaces?: readonly string[]) =>
    judgeOperator({ leases, namespaces, at: AT }, 'billing');

  it("reports level `good` if the operator's election Lease is held and renewed, in any namespace", () => {
    expect(judged([election('old', 60), election('leasehold', 8)])).toMatchObject({
      level: 'good',
      data: { installed: true, running: true, namespace: 'leasehold' },
    });
  });

  it("shows the version and the commit that the operator's leader has published", () => {
    const leading = (value: string): Lease => withPublished(election('billing', 0), { value });
    const commit = '0123abcd'.repeat(5);
    expect(judged([leading(`1.2.3-rc.1+${commit}`)])).toMatchObject({
      message: containing('operator-1 leads, with version 1.2.3-rc.1 (commit 0123abcd)'),
      data: { version: '1.2.3-rc.1', commit },
    });
    expect(judged([leading('1.2.3')]).data).toMatchObject({ version: '1.2.3', commit: null });
    expect(judged([leading('1.2.3\nok')]).data).toMatchObject({ version: null });
  });

  it('shows no version after a rollback to an operator that publishes none, and keeps the old annotation', () => {
    const { metadata } = withPublished(election('billing', 0), { value: '1.2.3' });
    expect(judged([{ ...election('billing', 0, 'operator-2'), metadata }])).toMatchObject({
      level: 'good',
      message: containing('operator-2 leads, and does not report its version'),
      data: { running: true, version: null, commit: null },
    });
  });

  it('warns if the election has no leader, or the leader has stopped renewing', () => {
    const years = 6 * 365 * 86_400;
    expect(judged([election('leasehold', years, '')])).toMatchObject({
      level: 'warning',
      remedy: containing('kubectl get pods -n leasehold'),
      data: { installed: true, running: false },
    });
    expect(judged([election('leasehold', 10)]).message).toContain(
      'operator-1 last renewed 10s ago',
    );
    const { metadata } = election('leasehold', 0);
    expect(judged([{ metadata }]).level).toBe('warning');
  });

  it('reports the operator as not installed only if all namespaces were searched', () => {
    expect(judged([])).toMatchObject({ level: 'info', data: { installed: false } });
    expect(judged([], ['billing', 'leasehold'])).toMatchObject({
      level: 'info',
      message: containing('not in namespace billing or leasehold'),
      data: { installed: null },
    });
  });
});

describe('the guard check', () => {
  const PART = 'validatingadmissionpolicies/leasehold-guard-locks';
  const all = Array.from({ length: 6 }, () => PART);

  it('reports level `good` only if the admission policies are enforced in the namespace', () => {
    const judged = (missing: readonly string[] | undefined, label: string | undefined) =>
      judgeGuard({ missing, label }, 'billing');
    expect(judged([], 'enforced').level).toBe('good');
    expect(judged([], '')).toMatchObject({
      level: 'info',
      remedy: containing('kubectl label namespace billing leasehold.dev/guard=warn'),
    });
    expect(judged([], 'warn')).toMatchObject({
      level: 'info',
      data: { installed: true, enforced: false },
      remedy: containing('--overwrite namespace billing'),
    });
    expect(judged([], undefined).remedy).toContain('--show-labels');
    expect(judged([PART], 'enforced')).toMatchObject({
      level: 'warning',
      data: { installed: false },
    });
    expect(judged([PART], '').level).toBe('warning');
    expect(judged(all, 'enforced')).toMatchObject({
      level: 'warning',
      message: containing('no write is rejected'),
    });
    expect(judged(all, '')).toMatchObject({ level: 'info', data: { installed: false } });
    expect(judged(undefined, '').data).toMatchObject({ installed: null });
    expect(judgeGuard({ missing: [], label: 'enforced' }, 'kube-system').level).toBe('info');
  });
});
