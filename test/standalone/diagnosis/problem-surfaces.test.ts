import { describe, expect, it } from 'vitest';
import { checkLeases } from '../../../src/admin/commands/doctor/check-leases.ts';
import { checkLockServers } from '../../../src/admin/commands/doctor/check-lock-servers.ts';
import { checkDeadlocks, checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import { checkReservations } from '../../../src/admin/commands/doctor/check-reservations.ts';
import { commandText } from '../../../src/cli-runtime/output/command-line.ts';
import { EMPTY_POD_CONTEXT } from '../../../src/dashboard/server/pod-context.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import { actionsOf } from '../../../src/dashboard/server/actions.ts';
import { rowsOf } from '../../../src/dashboard/server/rows.ts';
import { ViewModel } from '../../../src/dashboard/server/view-model.ts';
import { search } from '../../../src/dashboard/web/search.ts';
import { EMBEDDED_SERVER } from '../../../src/diagnosis/lock-servers.ts';
import { statusReader } from '../../../src/inspect/status-reader.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { done } from '../sim/world/responses.ts';
import { causeText, needsAttention, remedyText } from '../../../src/diagnosis/problem.ts';
import { Diagnosis, type LeaseProblem } from '../../../src/inspect/diagnosis.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import {
  labeled,
  RESERVATION_LABEL,
  VOID_ANNOTATION,
  type Lease,
} from '../../../src/protocol/lease.ts';
import { converted, reservationMetadata } from '../../../src/protocol/reservation.ts';
import { asRevoked } from '../../../src/protocol/session-lease.ts';
import { membersOf, serviceNames } from '../../../src/lock-server/server/service-names.ts';
import { must } from '../support/world/helpers.ts';
import {
  ago,
  AT,
  described,
  entry,
  lease,
  listed,
  lock,
  session,
  snapshotOf,
} from '../support/leases.ts';

type Kind = LeaseProblem['kind'];

const LONG_AGO = ago(4_000);
const [A, B] = [session('a-1'), session('b-1')];
/** This session belongs to a container that has restarted. */
const RESTARTED = 'r-1';

const RESERVED = converted(
  labeled(A, { [RESERVATION_LABEL]: 'true' }),
  { lock: 'x', owner: 'alice', reason: 'demo', fencingToken: '65536' },
  AT,
);

const holder = (of = 'a-1', more = {}) => ({
  'holder/1-1': entry(of, { since: LONG_AGO, ...more }),
});
const waiter = (of = 'b-1', more = {}, seen = 1) => ({
  [`queue/2-${seen}`]: entry(of, { seen, since: LONG_AGO, ...more }),
});
const OF_ALICE = { data: reservationMetadata('alice', 'demo') };
const waited = (more = {}): Lease => lock('x', { ...holder('a-1', more), ...waiter() });

function withMetadata({ metadata, spec }: Lease, more: Partial<Lease['metadata']>): Lease {
  return lease(metadata.name, { ...metadata, ...more }, spec);
}

function state(annotations: Record<string, string>): Lease {
  const labels = { 'leasehold.dev/role': 'state' };
  return lease('x', { labels, annotations, creationTimestamp: ago(700) });
}

function job(parts: Record<string, object>): Lease {
  const plan = { everyMs: 600_000, atMostMs: 60_000, atLeastMs: 0 };
  return state(
    Object.fromEntries(
      Object.entries({ plan, ...parts }).map(([key, value]) => [
        `schedule.leasehold.dev/${key}`,
        JSON.stringify({ v: 1, ...value }),
      ]),
    ),
  );
}

function election(renewed: number, annotations = {}): Lease {
  const times = { leaseDurationSeconds: 15, renewTime: ago(renewed) };
  return lease('x', { annotations }, { holderIdentity: 'b', leaseTransitions: 4, ...times });
}

/** A lock server with these members. The first one owns the given number of partitions. */
function server(members: readonly string[], partitions: number): Lease[] {
  const { service, shards } = serviceNames('x');
  const heldBy = (name: string, sessions: readonly string[]): Lease =>
    lock(
      leaseName(name).lease,
      Object.fromEntries(sessions.map((of) => [`holder/${of}`, entry(of, { mode: 'shared' })])),
    );
  return [
    lease(service, {
      labels: { 'leasehold.dev/role': 'server' },
      annotations: { 'leasehold.dev/name': 'x' },
    }),
    heldBy(membersOf('x'), members),
    ...Array.from({ length: partitions }, (_, number) =>
      heldBy(`${shards}.shard-${number}`, members.slice(0, 1)),
    ),
    A,
    B,
  ];
}

const RUN = { process: 'a', session: 'a-1', tick: ago(9), began: ago(9), ended: ago(9) };
const LAST_TERM = { v: 1, term: 3, leader: 'a', ended: ago(60), reason: 'silent' };

/** For each kind of problem, Leases of which the first has that problem. A new kind does not compile without a case. */
const CASES: Record<Kind, readonly Lease[]> = {
  deadlock: [waited(), lock('y', { ...holder('b-1'), ...waiter('a-1') }), A, B],
  'session-silent': [waited(), session('a-1', 310, {}, { leaseDurationSeconds: 600 }), B],
  'session-overdue': [waited(), session('a-1', 300), B],
  'session-restarted': [lock('x', { ...holder(RESTARTED), ...waiter() }), session(RESTARTED), B],
  'session-revoked': [waited(), session('a-1', 1, {}, { holderIdentity: '' }), B],
  'session-abandoned': [
    waited(),
    session('a-1', 1, { annotations: { [VOID_ANNOTATION]: '1-1' } }),
    B,
  ],
  'session-missing': [lock('x', holder())],
  'holder-unreadable': [lock('x', { 'holder/1-1': 'garbled' })],
  'holder-edited': [lock('x', holder(), { holderIdentity: 'old-replica' }), A],
  'holder-newer': [waited({ v: 2 }), B],
  'waiter-unreadable': [lock('x', { ...holder(), 'queue/2-1': 'garbled' }), A],
  'waiter-ended': [lock('x', { ...waiter('gone-1'), ...waiter('b-1', {}, 2) }), B],
  'lock-paused': [lock('x', { ...waiter(), 'leasehold.dev/permits': 'limit=0 stated=1' }), B],
  'lock-terminating': [withMetadata(lock('x'), { deletionTimestamp: ago(9), finalizers: ['a/b'] })],
  'too-few-permits': [
    lock('x', {
      ...waiter('b-1', { mode: 'permit', weight: 3, of: 4 }),
      'leasehold.dev/permits': 'limit=2 stated=4',
    }),
    B,
  ],
  'lower-limit': [
    lock('x', {
      ...holder('a-1', { mode: 'permit', weight: 1, of: 1 }),
      ...waiter('b-1', { mode: 'permit', weight: 1, of: 4 }),
    }),
    A,
    B,
  ],
  'held-long': [waited(), A, B],
  reserved: [waited(OF_ALICE), RESERVED, B],
  'left-behind': [lock('x', {}, { acquireTime: LONG_AGO })],
  unexplained: [lock('x', waiter()), B],
  'not-renewed': [session('a-1', 300), lock('x', holder())],
  'not-deleted': [session('a-1', 300, {}, { holderIdentity: '' })],
  'no-leader': [election(90)],
  'taken-over': [election(1, { 'leasehold.dev/last-term': JSON.stringify(LAST_TERM) })],
  late: [job({})],
  paused: [job({ paused: {} })],
  failing: [job({ last: { ...RUN, outcome: 'failed' } })],
  ahead: [job({ last: { ...RUN, tick: ago(-9_000), outcome: 'done' } })],
  'job-unreadable': [job({ plan: { v: 2 } })],
  'no-server': server([], 0),
  'partitions-unserved': server(['a-1', 'b-1'], 8),
  'single-server': server(['a-1'], 16),
  'barrier-broken': [state({ 'leasehold.dev/state': 'v=1 kind=barrier parties=2 broken=1' })],
  'state-unreadable': [state({ 'leasehold.dev/state': 'v=1 kind=counter value=1 writes=1\n' })],
  'label-lost': [withMetadata(job({}), { labels: {} })],
  'state-locked': [
    lease(
      'lock-tfstate-staging-network',
      {
        labels: { tfstateWorkspace: 'staging' },
        annotations: { 'app.terraform.io/lock-info': JSON.stringify({ Created: LONG_AGO }) },
      },
      { holderIdentity: '7f3a' },
    ),
  ],
};

/** These never need attention, so the dashboard and the warnings of doctor omit them. */
const HARMLESS: readonly Kind[] = ['not-deleted'];
/** doctor reports these as warnings, so they do not change its exit code. */
const DOWNGRADED: readonly Kind[] = ['barrier-broken'];

describe.each(Object.entries(CASES) as [Kind, Lease[]][])('the problem %s', (kind, leases) => {
  const snapshot = snapshotOf(...leases);
  const facts = must(snapshot.facts[0]);
  const restarts = new Map([[RESTARTED, 'proven' as const]]);
  const diagnosed = (): LeaseProblem =>
    must(new Diagnosis(snapshot, restarts).of(facts).find((one) => one.kind === kind));

  it('appears in describe', () => {
    expect(needsAttention(diagnosed())).toBe(!HARMLESS.includes(kind));
    expect(described(snapshot, facts, [RESTARTED])).toContain(
      `  Cause: ${causeText(diagnosed(), AT)}.`,
    );
  });

  it('appears once in doctor', async () => {
    const { severity, remedy } = diagnosed();
    const findings = [
      ...checkDeadlocks(snapshot),
      ...checkLeases(snapshot),
      ...checkReservations(snapshot),
      ...checkStuck(snapshot, false, restarts),
      // Without a kubeconfig, the check only reads the Leases.
      ...(await checkLockServers({ kubeconfig: '/nonexistent' }, snapshot)),
    ].filter((one) => one.remedy === remedyText(remedy, commandText));
    // The overdue session of a holder has the same remedy as the lock.
    const own = findings.filter(({ check }) => kind !== 'session-overdue' || check !== 'sessions');
    expect(own).toMatchObject([{ level: DOWNGRADED.includes(kind) ? 'warning' : severity }]);
  });

  it('appears once in the dashboard if it needs attention', () => {
    const listed = findProblems(snapshot, { ...EMPTY_POD_CONTEXT, restarts }).filter(
      (one) => one.lease === facts.lease || one.locks,
    );
    const tone = diagnosed().severity === 'bad' ? 'bad' : 'warn';
    expect(listed).toMatchObject(HARMLESS.includes(kind) ? [] : [{ tone }]);
  });
});

it.each([
  [
    'a failed job is paused',
    CASES.failing,
    [job({ last: { ...RUN, outcome: 'failed' }, paused: { since: ago(0) } })],
  ],
  [
    'the waiter behind a reservation gives up',
    CASES.reserved,
    [lock('x', holder('a-1', OF_ALICE)), RESERVED],
  ],
  [
    'the waiter for a paused lock gives up',
    CASES['lock-paused'],
    [lock('x', { 'leasehold.dev/permits': 'limit=0 stated=1' })],
  ],
])('the dashboard does not call a problem resolved when %s', (_, before, after) => {
  const model = new ViewModel();
  const states = (leases: readonly Lease[]) =>
    model.updateProblems(snapshotOf(...leases), EMPTY_POD_CONTEXT)?.map((one) => one.state);
  expect(states(before)).toHaveLength(1);
  expect(states(after)).toEqual([]);
  // A lock without a Lease is free, but a job without one does not run.
  expect(states([])).toEqual(before === CASES.failing ? undefined : ['resolved']);
});

it('ls and describe call a paused lock paused, and do not take it for a semaphore', () => {
  const paused = { 'leasehold.dev/permits': 'limit=0 stated=1' };
  for (const entries of [paused, { ...paused, ...holder() }]) {
    const snapshot = snapshotOf(lock('x', entries), A);
    expect(listed(snapshot, 'lock')[1]).toContain(' paused ');
    expect(described(snapshot)).toContainEqual(expect.stringMatching(/^State +paused$/));
    expect(described(snapshot).join('\n')).not.toMatch(/permit/i);
  }
});

it('doctor reports a reservation that has blocked a waiter with a long TTL for five minutes', () => {
  const stuckAfter = (seconds: number) => {
    const entries = {
      ...holder('a-1', OF_ALICE),
      ...waiter('b-1', { ttl: 300, since: ago(seconds) }),
    };
    return checkStuck(snapshotOf(lock('x', entries), RESERVED, B))[0]?.level;
  };
  expect([stuckAfter(299), stuckAfter(301)]).toEqual(['good', 'warning']);
});

it('a lock server inside an embedded API server needs no replicas', () => {
  const inside = session('a-1', 1, {}, { holderIdentity: EMBEDDED_SERVER });
  const snapshot = snapshotOf(...server(['a-1'], 16).map((one) => (one === A ? inside : one)));
  expect(findProblems(snapshot, EMPTY_POD_CONTEXT)).toEqual([]);
  expect(rowsOf(snapshot)[0]).toMatchObject({ kind: 'server', state: 'serving' });
});

it('the dashboard omits an overdue session that holds no lock', () => {
  expect(findProblems(snapshotOf(session('a-1', 300)), EMPTY_POD_CONTEXT)).toEqual([]);
});

it('doctor still reports that no lock is stuck beside a broken barrier', () => {
  const snapshot = snapshotOf(...CASES['barrier-broken'], lock('y', holder()), A);
  expect(checkStuck(snapshot)).toMatchObject([
    { check: 'stuck', level: 'good' },
    { check: 'barrier', level: 'warning', data: { name: 'x' } },
  ]);
});

it.each([
  ['a live holder', [A], 'good'],
  ['an overdue holder', [session('a-1', 300)], 'warning'],
])('doctor reports an edited holderIdentity separately from %s', (_, sessions, level) => {
  const edited = lock(
    'x',
    { ...holder(), ...(level !== 'good' && waiter()) },
    { holderIdentity: '' },
  );
  expect(checkStuck(snapshotOf(edited, B, ...sessions))).toMatchObject([
    { check: 'stuck', level },
    { check: 'holder-identity', level: 'warning' },
  ]);
});

describe('a reservation', () => {
  it('is only a note while nobody waits', () => {
    const snapshot = snapshotOf(lock('x', holder('a-1', OF_ALICE)), RESERVED);
    expect(checkStuck(snapshot)).toMatchObject([{ level: 'good' }]);
    expect(checkReservations(snapshot)).toMatchObject([
      { level: 'info', data: { seconds: 4_000 } },
    ]);
    expect(findProblems(snapshot, EMPTY_POD_CONTEXT)).toEqual([]);
    expect(rowsOf(snapshot)).toMatchObject([{ state: 'reserved', who: 'alice ("demo")' }]);
  });

  it('has the same state in status() as in ls', async () => {
    const held = lock('x', holder('a-1', OF_ALICE));
    const get = (name: string) => Promise.resolve(done(name === 'x' ? held : RESERVED, AT));
    const reader = statusReader(
      { api: { get, namespace: 'ns' }, clock: systemClock() },
      new AbortController().signal,
    );
    expect((await reader.ofLease(lock('x'))).state).toBe('reserved');
    expect(listed(snapshotOf(held, RESERVED), 'lock')[1]).toContain(' reserved ');
  });

  it('of a permit is found by its owner and its reason', () => {
    const permit = holder('a-1', { ...OF_ALICE, mode: 'permit', weight: 1, of: 3 });
    const rows = rowsOf(snapshotOf(lock('x', permit), RESERVED));
    for (const query of ['alice', 'demo'])
      expect(search(rows, query)).toMatchObject([{ name: 'x' }]);
  });

  it.each([
    ['live', RESERVED],
    ['revoked', asRevoked(RESERVED, ago(1))],
  ])('with a %s session has unreserve as its only remedy', (_, reserved) => {
    const snapshot = snapshotOf(waited(OF_ALICE), reserved, B);
    const facts = must(snapshot.facts[0]);
    expect(new Diagnosis(snapshot).of(facts).flatMap(({ remedy }) => remedy)).toMatchObject([
      { command: ['leasehold', 'unreserve', 'x', '--owner', 'alice', '-n', facts.namespace] },
    ]);
    expect(actionsOf(snapshot.view(facts))).toMatchObject([
      { repair: 'unreserve', owner: 'alice', isInMoreMenu: true },
      { repair: 'take', isInMoreMenu: true },
    ]);
  });
});
