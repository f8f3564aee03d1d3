import { describe, expect, it } from 'vitest';
import { hashOf, routeOf } from '../../../src/dashboard/web/route.ts';
import { lockNamesIn, search } from '../../../src/dashboard/web/search.ts';
import {
  applyUpdate,
  mergeInPlace,
  keepOrder,
  slowest,
  refreshInPlace,
  visibleRange,
} from '../../../src/dashboard/web/shown-rows.ts';
import { keyOf, type LeaseUpdate, type Row } from '../../../src/dashboard/shared/messages.ts';
import { actionOn, deletePod } from '../../../src/dashboard/server/actions.ts';
import { previewAction } from '../../../src/dashboard/server/action-preview.ts';
import { pageOf } from '../../../src/dashboard/server/page.ts';
import { ViewModel } from '../../../src/dashboard/server/view-model.ts';
import { rowsOf } from '../../../src/dashboard/server/rows.ts';
import { servedSubject, parseSubject } from '../../../src/dashboard/server/subjects.ts';
import {
  unreadableEntriesIn,
  EMPTY_POD_CONTEXT,
} from '../../../src/dashboard/server/pod-context.ts';
import { History, spansOf } from '../../../src/dashboard/server/timeline.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { ChangeTracker } from '../../../src/inspect/changes.ts';
import { factsOf, type Facts } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { Change } from '../../../src/inspect/views.ts';
import {
  AT as NOW,
  ago,
  entry,
  lease,
  lock as lockLease,
  session as sessionLease,
} from '../support/leases.ts';

const MINUTE = 60;

/** Builds the session Lease of a Pod, last renewed `secondsAgo`. */
function session(pod: string, secondsAgo = 1): Lease {
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: pod, uid: pod }];
  return sessionLease(`${pod}-0a`, secondsAgo, { ownerReferences });
}

/** Builds a lock's Lease. The holder and each waiter are given as a Pod name and an age in seconds. */
function lock(name: string, holder: [string, number], ...queue: [string, number][]): Lease {
  const entryOf = ([pod, seconds]: [string, number], more = {}) =>
    entry(`${pod}-0a`, { since: ago(seconds), ...more });
  const waiting = queue.map((one, index) => [
    `queue/0a-${index + 2}`,
    entryOf(one, { seen: index + 1 }),
  ]);
  return lockLease(name, {
    'holder/0a-1': entryOf(holder),
    ...(Object.fromEntries(waiting) as Record<string, string>),
  });
}

function snapshotOf(leases: readonly Lease[], at = NOW): Snapshot {
  return new Snapshot(leases.map(factsOf), at);
}

function troubles(...leases: readonly Lease[]) {
  return findProblems(snapshotOf(leases), EMPTY_POD_CONTEXT);
}

function refresh(model: ViewModel, at: number, ...leases: readonly Lease[]) {
  const snapshot = snapshotOf(leases, at);
  model.updateRows(snapshot);
  model.updateProblems(snapshot, EMPTY_POD_CONTEXT);
  return { rows: model.rows, troubles: model.problems };
}

describe("the dashboard's problem list", () => {
  const held = (minutes: number) =>
    troubles(
      session('a'),
      session('b'),
      session('c'),
      lock('invoices', ['a', minutes * MINUTE], ['b', minutes * MINUTE], ['c', 10]),
    );

  it('warns when a live holder has blocked waiters for 20 TTLs', () => {
    expect(held(5)).toEqual([]);
    expect(held(5.1)).toMatchObject([{ tone: 'warn', state: 'held long' }]);
    expect(held(12)).toMatchObject([
      {
        tone: 'warn',
        name: 'invoices',
        since: NOW - 12 * MINUTE * 1_000,
        sentence: 'Held by Pod a, which is alive. 2 waiting.',
        affected: 'Waiting: b, c',
        action: { repair: 'delete-pod', target: 'a' },
      },
    ]);
  });

  it('reports a paused job with the number of skipped runs', () => {
    const annotations = {
      'schedule.leasehold.dev/plan': '{"v":1,"cron":"0 * * * *","atMostMs":60000,"atLeastMs":0}',
      'schedule.leasehold.dev/paused': JSON.stringify({
        since: ago(6 * 60 * MINUTE),
        by: 'anna',
        reason: 'migration',
      }),
    };
    const labels = { 'leasehold.dev/role': 'state' };
    const job = lease('nightly', { labels, annotations, creationTimestamp: ago(90_000) });
    expect(troubles(job)).toMatchObject([
      {
        tone: 'warn',
        state: 'paused',
        affected: '6 runs skipped',
        sentence: 'Paused by anna: ‘migration’.',
        action: { repair: 'resume', target: 'nightly' },
      },
    ]);
  });

  it('reports a deadlock, and offers to delete its Pods, starting with the most recent waiter', () => {
    const found = troubles(
      session('orders'),
      session('stock'),
      lock('x', ['orders', 400], ['stock', 300]),
      lock('y', ['stock', 400], ['orders', 200]),
    );
    expect(found).toMatchObject([
      {
        state: 'deadlock',
        tone: 'warn',
        locks: expect.arrayContaining([
          { kind: 'lock', namespace: 'ns', name: 'x', lease: 'x' },
          { kind: 'lock', namespace: 'ns', name: 'y', lease: 'y' },
        ]) as unknown,
        sentence: expect.stringMatching(/^(orders and stock|stock and orders) wait for/) as string,
        since: NOW - 200_000,
        action: {
          repair: 'delete-pod',
          target: 'orders',
          lock: 'x',
          waitsFor: 'y',
          choices: [
            { target: 'orders', lock: 'x', waitsFor: 'y', since: NOW - 200_000 },
            { target: 'stock', lock: 'y', waitsFor: 'x', since: NOW - 300_000 },
          ],
        },
      },
    ]);
    expect(JSON.stringify(found)).not.toMatch(/restart/i);
  });

  it('shows a replaced leader that had stopped renewing, for ten minutes after the takeover', () => {
    const election = (seconds: number, leader = 'ingest-0'): Lease => {
      const last = { v: 1, term: 3, leader, ended: ago(seconds), reason: 'silent' };
      const annotations = { 'leasehold.dev/last-term': JSON.stringify(last) };
      const times = { acquireTime: ago(seconds), renewTime: ago(1), leaseDurationSeconds: 15 };
      const spec = { holderIdentity: 'ingest-2', leaseTransitions: 4, ...times };
      return lease('ingest', { annotations }, spec);
    };
    expect(troubles(election(300))).toMatchObject([
      { tone: 'warn', sentence: 'ingest-2 leads. ingest-0 stopped renewing.' },
    ]);
    expect(troubles(election(700))).toEqual([]);
    expect(troubles(election(300, 'ingest-2'))).toEqual([]);
  });

  it('reports an unreadable lock entry and the field manager that wrote it', () => {
    const fieldsV1 = { 'f:metadata': { 'f:annotations': { 'f:holder.leasehold.dev/0a-1': {} } } };
    const edited = lockLease('rebuild', { 'holder/0a-1': 'sesion=a' });
    edited.metadata.managedFields = [{ manager: 'kubectl-edit', time: ago(540), fieldsV1 }];
    const damage = unreadableEntriesIn(edited);
    const at = NOW - 540_000;
    expect(damage).toEqual([{ attempt: '0a-1', text: 'sesion=a', by: 'kubectl-edit', at }]);
    const known = { ...EMPTY_POD_CONTEXT, damage: new Map([['lock/ns/rebuild', damage]]) };
    expect(findProblems(snapshotOf([edited]), known)).toMatchObject([
      {
        tone: 'bad',
        state: 'blocked',
        since: at,
        sentence:
          'Its holder annotation was edited by kubectl-edit and cannot be read. The lock cannot be acquired.',
        action: { repair: 'take', target: 'rebuild', attempt: '0a-1' },
      },
    ]);
  });

  it("keeps a resolved problem for a minute, and shows the lock's current holder", () => {
    const model = new ViewModel();
    const problemsAt = (at: number, ...leases: Lease[]) =>
      refresh(model, at, session('a'), session('b'), ...leases).troubles;
    const stuck = lock('x', ['a', 700], ['b', 600]);
    expect(problemsAt(NOW, stuck)).toMatchObject([{ state: 'held long' }]);
    const granted = lockLease('x', { 'holder/0a-2': entry('b-0a') });
    const resolved = { state: 'resolved', tone: 'good', sentence: 'b holds it.' };
    expect(problemsAt(NOW + 1_000, granted)).toMatchObject([resolved]);
    expect(problemsAt(NOW + 10_000, granted)).toMatchObject([resolved]);
    const free = { ...resolved, since: NOW + 1_000, sentence: 'The lock is free.' };
    expect(problemsAt(NOW + 20_000)).toMatchObject([free]);
    expect(problemsAt(NOW + 70_000, session('a', -70), session('b', -70))).toEqual([]);
  });

  it.each([
    ['1 of 1 permit is in use.', { mode: 'permit', weight: 1, of: 1 }, ['b']],
    ['2 of 3 permits are in use.', { mode: 'permit', weight: 1, of: 3 }, ['b', 'c']],
    ['b, c hold it.', { mode: 'shared' }, ['b', 'c']],
  ])('describes a resolved problem as "%s"', (sentence, fields, holders) => {
    const model = new ViewModel();
    const sessions = ['a', 'b', 'c'].map((name) => session(name));
    refresh(model, NOW, ...sessions, lock('x', ['a', 700], ['b', 600]));
    const entries = holders.map(
      (name) => [`holder/0${name}-2`, entry(`${name}-0a`, fields)] as const,
    );
    const after = refresh(model, NOW, ...sessions, lockLease('x', Object.fromEntries(entries)));
    expect(after.troubles).toMatchObject([{ state: 'resolved', sentence }]);
  });

  it('does not report a problem as just resolved if it was last seen before the page was closed', () => {
    const model = new ViewModel();
    const stuck = [session('a'), session('b'), lock('x', ['a', 700], ['b', 600])];
    expect(refresh(model, NOW, ...stuck).troubles).toHaveLength(1);
    expect(refresh(model, NOW + 3_600_000).troubles).toEqual([]);
  });
});

describe('the state on a page', () => {
  const stateOf = (kind: string, name: string, ...leases: Lease[]) =>
    pageOf(snapshotOf(leases), parseSubject([kind, 'ns', name]), []).status.state;

  it.each(['job', 'election', 'process', 'server', 'state', 'shards'])(
    'is "not found" for the kind %s without a Lease',
    (kind) => expect(stateOf(kind, 'x')).toBe('not found'),
  );

  it('is "free" for a lock without a Lease', () => {
    expect(stateOf('lock', 'x')).toBe('free');
  });

  it('is "held" for a shard, which has no row of its own', () => {
    const leases = [session('a'), lock('db.shard-1', ['a', 9]), lock('db.members', ['a', 9])];
    expect(stateOf('lock', 'db.shard-1', ...leases)).toBe('held');
    expect(stateOf('shards', 'db', ...leases)).toBe('held');
  });
});

it('a released lock stays in the list for a minute, and remains searchable afterwards', () => {
  const model = new ViewModel();
  const draw = (at: number, ...leases: Lease[]) => model.updateRows(snapshotOf(leases, at)).rows;
  expect(draw(NOW, lock('x', ['a', 10]))).toMatchObject([{ name: 'x' }]);
  const released = { name: 'x', state: 'released', who: '', since: NOW + 1_000 };
  expect(draw(NOW + 1_000)).toEqual([expect.objectContaining(released)]);
  expect(draw(NOW + 50_000)).toEqual([]);
  expect(draw(NOW + 70_000)).toMatchObject([{ ...released, isPast: true }]);
  expect(model.rows).toHaveLength(1);
  const [again] = draw(NOW + 80_000, lock('x', ['a', 0]));
  expect(again).not.toHaveProperty('isPast');
});

it("a lock's row is cached until the lock's Lease changes or one of the lock's sessions changes state", () => {
  const known = new WeakMap<Facts, Row>();
  const held = factsOf(lock('x', ['a', 10], ['b', 5]));
  const [a, b] = [factsOf(session('a')), factsOf(session('b'))];
  const rowIn = (at: number, ...facts: Facts[]) =>
    rowsOf(new Snapshot(facts, at), undefined, known).find(({ kind }) => kind === 'lock');
  const first = rowIn(NOW, held, a, b);
  expect(first).toMatchObject({ state: 'held', who: 'a' });
  expect(rowIn(NOW + 1_000, held, factsOf(session('a', 0)), b)).toBe(first);
  expect(rowIn(NOW + 60_000, held, a, b)).toMatchObject({ state: 'overdue' });
  expect(rowIn(NOW, held, b)).toMatchObject({ state: 'missing', who: 'a-0a' });
  expect(rowIn(NOW, factsOf(lock('x', ['b', 1])), a, b)).toMatchObject({ who: 'b' });
});

describe('the dialog for removing a malformed holder annotation', () => {
  const edited = lockLease('rebuild', { 'holder/0a-1': 'sesion=a' });
  const preview = (status: number, ...sessions: Lease[]) => {
    const request = () =>
      Promise.resolve(
        status === 200 ? { kind: 'done', body: {} } : { kind: 'refused', status, message: '' },
      );
    const transport = { request } as unknown as Transport;
    const action = actionOn('take', { namespace: 'ns', lease: 'rebuild' }, { attempt: '0a-1' });
    return previewAction(action, snapshotOf([edited, ...sessions]), transport);
  };

  it('warns of two concurrent holders if the probable holder may be alive', async () => {
    const alive = {
      risk: { tone: 'bad' },
      first: { repair: 'delete-pod', target: 'a' },
      facts: [['holder', 'probably a']],
    };
    expect(await preview(200, session('a'))).toMatchObject(alive);
    expect(await preview(403, session('a'))).toMatchObject(alive);
  });

  it('also warns if its Pod is gone, but its session is renewed', async () => {
    expect((await preview(404, session('a'))).risk?.tone).toBe('bad');
  });

  it('does not warn of two holders if the probable holder is overdue or has no session', async () => {
    const overdue = await preview(200, session('a', 60));
    expect([overdue.risk?.tone, overdue.first]).toEqual(['quiet', undefined]);
    expect(overdue.said?.[0]).toBe('The holder has probably ended: it last renewed 60s ago.');
    expect((await preview(200)).risk?.tone).toBe('warn');
  });
});

describe('the timeline', () => {
  it.each([
    ['a', 'elected again'],
    ['b', 'followed by b'],
  ])('ends the term of a when %s begins the next one, with "%s"', (next, ending) => {
    const changes: Change[] = [];
    let time = NOW;
    const clock = { now: () => time, wall: () => time, schedule: () => () => undefined };
    const tracker = new ChangeTracker(clock, (change) => changes.push(change));
    const term = (holderIdentity: string, leaseTransitions: number): Facts => {
      const times = { acquireTime: ago(60), renewTime: ago(1), leaseDurationSeconds: 15 };
      return factsOf(lease('ingest', {}, { holderIdentity, leaseTransitions, ...times }));
    };
    tracker.listed({ facts: [term('a', 1)], at: NOW });
    time += 5_000;
    tracker.written(term(next, 2));
    expect(spansOf(changes, undefined)).toMatchObject([
      { who: next, until: null },
      { who: 'a', until: time, ending },
    ]);
  });

  it('shows a Pod deletion from the dashboard as the reason why a lock was released', () => {
    const history = new History();
    const release = { kind: 'Change', type: 'released', namespace: 'ns', lease: 'x' };
    const change = { ...release, session: 'a-0a', time: ago(0), reason: null } as Change;
    history.add({ ...change, time: ago(60) });
    history.podDeleted(deletePod('ns', 'a'), snapshotOf([session('a')]), NOW - 5_000);
    history.add(change);
    history.add({ ...change, session: 'b-0a' });
    const reasons = history.of(release).map(({ reason }) => reason);
    expect(reasons).toEqual([null, 'its Pod was deleted from this dashboard', null]);
  });

  it('shows the current holder, and the previous holder that lost the lock', () => {
    const changes: Change[] = [];
    let time = NOW;
    const clock = { now: () => time, wall: () => time, schedule: () => () => undefined };
    const tracker = new ChangeTracker(clock, (change) => changes.push(change));
    const both = [session('a'), session('b')].map(factsOf);
    const first = factsOf(lock('x', ['a', 60], ['b', 30]));
    tracker.listed({ facts: [...both, first], at: NOW });
    time += 5_000;
    const { metadata } = session('a');
    tracker.written(factsOf({ metadata, spec: { holderIdentity: '', leaseDurationSeconds: 15 } }));
    const again = { 'holder/0a-2': entry('b-0a', { since: ago(30) }) };
    const second = factsOf(lockLease('x', again));
    tracker.written(second);
    const snapshot = new Snapshot([...both, second], time);
    const view = pageOf(snapshot, parseSubject(['lock', 'ns', 'x']), changes).view;
    expect(spansOf(changes, view)).toMatchObject([
      { who: 'b', since: time, until: null, tone: 'good' },
      { since: NOW - 60_000, until: time, ending: 'lost: session revoked', tone: 'bad' },
    ]);
  });

  it('shows the waits that have ended, and the current waiters', () => {
    const history = new History();
    let time = NOW;
    const clock = { now: () => time, wall: () => time, schedule: () => () => undefined };
    const tracker = new ChangeTracker(clock, (change) => history.add(change));
    const sessions = ['a', 'b', 'c', 'd'].map((name) => session(name));
    const before = lock('x', ['a', 60], ['b', 30], ['c', 20], ['d', 10]);
    tracker.listed({ facts: [...sessions, before].map(factsOf), at: NOW });
    time += 5_000;
    const after = lockLease('x', {
      'holder/0a-2': entry('b-0a'),
      'queue/0a-4': entry('d-0a', { since: ago(10), seen: 3 }),
    });
    tracker.written(factsOf(after));
    const subject = parseSubject(['lock', 'ns', 'x']);
    expect(
      pageOf(snapshotOf([...sessions, after], time), subject, history.of(subject)).waits,
    ).toEqual([
      { who: 'b', since: NOW - 30_000, until: time, ending: 'granted' },
      { who: 'c', since: NOW - 20_000, until: time, ending: 'gave up' },
      { who: 'd', since: NOW - 10_000, until: null, ending: '' },
    ]);
  });
});

describe('the list', () => {
  const row = (name: string, more: Partial<Row> = {}): Row => ({
    kind: 'lock',
    namespace: 'ns',
    name,
    lease: name,
    state: 'held',
    tone: 'good',
    who: 'billing-x2kq4',
    since: null,
    waiting: 0,
    searchTerms: 'billing-x2kq4-1f9a3c21',
    ...more,
  });
  const mapOf = (...all: Row[]) => new Map(all.map((one) => [keyOf(one), one]));

  it('can be searched by name, hashed name, Pod, session or a whole log line', () => {
    const wanted = row('orders/17', { lease: 'orders-17-0d2162c13cf8cad7' });
    const finds = (query: string) =>
      search([wanted, row('17', { searchTerms: '', who: '' })], query);
    expect(finds('Orders/17')).toEqual([wanted]);
    expect(finds('0d2162c1')).toEqual([wanted]);
    expect(finds('x2kq4')).toEqual([wanted]);
    expect(finds('1f9a3c21')).toEqual([wanted]);
    expect(finds('TIMEOUT: waited 30 s for lock orders/17: 17 wait')).toEqual([wanted]);
    expect(finds('Lease orders-17-0d2162c13cf8cad7.')).toEqual([wanted]);
    expect(finds('nothing')).toEqual([]);
  });

  it.each([
    ['{"level":"warn","lock":"Customer Import","waitedMs":30000}', 'Customer Import'],
    ['{"type":"long-wait","lock":"report#7"}', 'report#7'],
    ['{"type":"long-wait","lock":"db"}', 'db'],
    ['still waiting for lock db after 30 s: held by billing', 'db'],
    ['still waiting for lock report#7 after 30 s', 'report#7'],
    ['pod/web-0', 'monthly-invoices'],
    ['web-0   1/1     Running   0          5m', 'monthly-invoices'],
    ['ns   web-0   1/1     Running   0          5m', 'monthly-invoices'],
    ['[pod/web-0/app] still waiting', 'monthly-invoices'],
    ['web-0 app still waiting', 'monthly-invoices'],
    ['{"pod":"web-0","message":"still waiting"}', 'monthly-invoices'],
    ['[pod/mailer/app] still waiting', 'other'],
    ['mailer   0/1     Pending   0          5m', 'other'],
    ['ns/monthly-invoices', 'monthly-invoices'],
    ['lock:monthly-invoices', 'monthly-invoices'],
    ['cannot get \u001b[1;31mmonthly-invoices\u001b[0m', 'monthly-invoices'],
    ['cannot get [31mmonthly-invoices[0m', 'monthly-invoices'],
    ['{"msg":"cannot get \\u001b[31mmonthly-invoices\\u001b[m"}', 'monthly-invoices'],
    ['waiting for lock ^[[36mdb^[[0m', 'db'],
  ])('finds only the right lock for %s', (query, name) => {
    const all = [
      ...['Customer Import', 'report#7', 'report', 'db'].map((one) => row(one)),
      row('monthly-invoices', { who: 'web-0' }),
      row('other', { who: 'web-1', searchTerms: 'mailer' }),
    ];
    expect(search(all, query).map((one) => one.name)).toEqual([name]);
  });

  it.each([
    ['orders', [row('Orders'), row('orders')]],
    ['orders', [row('back-orders'), row('orders')]],
    ['ns/orders', [row('ns/orders-eu'), row('orders')]],
    ['lock:orders', [row('back-orders'), row('orders')]],
    ['137', [row('account-1370'), row('account-137')]],
    ['137', [row('account-136', { searchTerms: '0a-137' }), row('account-1370')]],
    ['137', [row('A', { lease: 'a-0d137c' }), row('account-1370')]],
    ['137', [row('a', { searchTerms: '0a-137' }), row('b', { who: 'web-137' })]],
    ['billing', [row('a', { namespace: 'billing' }), row('monthly-billing')]],
    ['billing', [row('billing-0-1f9a', { kind: 'process' }), row('monthly-billing')]],
    ['pod/web-1', [row('a', { who: 'web-10' }), row('b', { searchTerms: 'web-1' })]],
    ['cleanup is waiting for lock orders', [row('cleanup'), row('orders')]],
    ['{"job":"cleanup","lock":"orders"}', [row('cleanup'), row('orders')]],
    ['level=error msg="cannot get invoices"', [row('error'), row('invoices')]],
    ['{"level":"error","msg":"cannot get invoices"}', [row('error'), row('invoices')]],
    ['12:00:01 ERROR cannot get invoices', [row('error'), row('invoices')]],
    ['time=12:00 msg="cannot get wages"', [row('time'), row('wages')]],
    ['invoices: cannot get lock error', [row('invoices'), row('error')]],
    [
      'web-0  1/1  Running  0  5m',
      [row('a', { who: 'web-0' }), row('web-0-1f', { kind: 'process', searchTerms: 'web-0' })],
    ],
    ['[pod/web-0/app] waiting for orders', [row('a', { who: 'web-0' }), row('orders')]],
  ])('ranks the better match for %s first (case %#)', (query, rows) => {
    expect(search(rows, query)).toEqual(rows.toReversed());
  });

  it('queries the lock servers first for the name after the word lock', () => {
    const line = `${'a word '.repeat(10)}for lock order-17: held by web-0`;
    expect(lockNamesIn(line).slice(0, 2)).toContain('order-17');
    expect(lockNamesIn('for lock \u001b[1morder-17\u001b[0m').slice(0, 2)).toContain('order-17');
  });

  it('finds the waiter of exactly this name before those that begin with it', () => {
    const waiters = ['w10', 'w11', 'w1'].map((name): [string, number] => [name, 5]);
    const snapshot = snapshotOf([
      ...waiters.map(([name]) => session(name)),
      lock('x', ['a', 9], ...waiters),
    ]);
    const { queue } = pageOf(snapshot, parseSubject(['lock', 'ns', 'x']), [], {
      from: 0,
      search: 'w1',
    });
    expect(queue.waiters.map(({ position }) => position)).toEqual([3, 1, 2]);
  });

  it('finds a lock by any waiter, and a lock that is only named like a shard', () => {
    const waiters = Array.from({ length: 60 }, (_, n): [string, number] => [`w${n}`, 5]);
    const all = rowsOf(snapshotOf([lock('db.shard-1', ['a', 9], ...waiters)]));
    for (const query of ['w59', 'db.shard-1'])
      expect(search(all, query)).toMatchObject([{ kind: 'lock', name: 'db.shard-1' }]);
    const shards = rowsOf(snapshotOf([lock('db.shard-1', ['a', 9]), lock('db.members', ['a', 9])]));
    expect(search(shards, 'db.shard-1')).toMatchObject([{ kind: 'shards', name: 'db' }]);
  });

  it('finds the locks with long-waiting callers, sorted by descending wait time', () => {
    const leases = [
      session('a'),
      session('b'),
      session('dead', 400),
      lock('short', ['a', 90], ['b', 3]),
      lock('long', ['a', 90], ['b', 30], ['b', 50]),
      lock('longer', ['a', 90], ['b', 55]),
      lock('unwanted', ['a', 90], ['dead', 80]),
    ];
    const all = rowsOf(snapshotOf(leases));
    expect(slowest(all, NOW).map(({ name }) => name)).toEqual(['longer', 'long']);
  });

  it('shows the next run of a job, unless the job is paused', () => {
    const nextRun = (more = {}) => {
      const plan = '{"v":1,"cron":"0 * * * *","atMostMs":60000,"atLeastMs":0}';
      const annotations = { 'schedule.leasehold.dev/plan': plan, ...more };
      const job = lease('hourly', { labels: { 'leasehold.dev/role': 'state' }, annotations });
      return rowsOf(snapshotOf([job]))[0]?.nextRun;
    };
    expect(nextRun()).toBe(Date.parse('2026-11-21T10:00:00Z'));
    const paused = JSON.stringify({ since: ago(60) });
    expect(nextRun({ 'schedule.leasehold.dev/paused': paused })).toBeUndefined();
  });

  it('applies updates without moving rows while the mouse pointer is over the list', () => {
    const before = mapOf(row('a'), row('b'), row('c'));
    const news: LeaseUpdate = {
      at: NOW,
      apiStatus: { isConnected: true, since: null, why: '' },
      isFullState: false,
      touched: [],
      rows: [row('b', { state: 'free' }), row('aa')],
      gone: [keyOf(row('a'))],
    };
    const after = applyUpdate(before, news);
    expect([...after.values()].map(({ name }) => name)).toEqual(['aa', 'b', 'c']);
    const shown = refreshInPlace([...before.values()], after);
    expect(shown.map(({ name, state }) => [name, state])).toEqual([
      ['a', 'gone'],
      ['b', 'free'],
      ['c', 'held'],
    ]);
    expect(applyUpdate(after, { ...news, rows: [], gone: [] })).toBe(after);
  });

  it('appends new rows under the mouse pointer, and keeps rows that are gone only down to the end of the window', () => {
    const shown = ['b', 'c', 'd', 'e'].map((name) => row(name));
    const latest = ['a', 'c', 'e'].map((name) => row(name));
    expect(keepOrder(shown, latest, 2).map(({ name }) => name)).toEqual(['b', 'c', 'e', 'a']);
  });

  it('offers no unlock command for a Terraform state that is gone', () => {
    const locked = row('a', { kind: 'terraform', command: 'terraform force-unlock 1' });
    expect(refreshInPlace([locked], mapOf(locked))[0]).toHaveProperty('command');
    expect(refreshInPlace([locked], mapOf())[0]).not.toHaveProperty('command');
  });

  it('keeps the place of a problem that has ended without its button, and appends new problems', () => {
    const stuck = (...names: string[]) =>
      troubles(
        session('a'),
        session('b'),
        ...names.map((one) => lock(one, ['a', 700], ['b', 600])),
      );
    const merged = mergeInPlace(stuck('x', 'y'), stuck('new', 'y'));
    expect(merged.map(({ name, state, action }) => [name, state, action?.repair])).toEqual([
      ['x', 'cleared', undefined],
      ['y', 'held long', 'delete-pod'],
      ['new', 'held long', 'delete-pod'],
    ]);
  });

  it('renders only the rows near the viewport', () => {
    expect(visibleRange(10_000, 40, -500, 900)).toEqual({ from: 0, to: 22 });
    expect(visibleRange(10_000, 40, 200_000, 900)).toEqual({ from: 4_988, to: 5_035 });
    expect(visibleRange(3, 40, 0, 900)).toEqual({ from: 0, to: 3 });
    expect(visibleRange(3, 40, 9_000, 900)).toEqual({ from: 3, to: 3 });
  });

  it('links to pages by URLs that work for any lock name', () => {
    const served = ['order-17', 'a/b', '50 %', '#x'].map((name) =>
      servedSubject('ns', 'orders eu', name),
    );
    const invoices = { kind: 'lock', namespace: 'ns', lease: 'invoices' } as const;
    for (const subject of [{ ...invoices, name: 'invoices' }, ...served]) {
      const { kind, namespace, lease } = subject;
      expect(routeOf(hashOf(subject))).toEqual({ kind, namespace, lease });
      expect(parseSubject([kind, namespace, lease])).toEqual(subject);
    }
    expect(routeOf('#/other/ns/invoices')).toBeUndefined();
    expect(routeOf('')).toBeUndefined();
  });

  it('lets no namespace or name of a dashboard URL escape its API request path', () => {
    expect(parseSubject(['lock', 'ns', '../pods']).lease).toMatch(/^pods-[0-9a-f]+$/);
    expect(() => parseSubject(['served', 'ns', 'orders'])).toThrow('must contain a valid kind');
    expect(() => parseSubject(['lock', 'a/b', 'x'])).toThrow('namespace');
    expect(() => parseSubject(['node', 'ns', 'x'])).toThrow('must contain a valid kind');
  });
});

const ID = '1f9a3c21-7c0e-4a55-9d53-2b1c8f7e6a10';
const LEASE = 'lock-tfstate-staging-network';

/**
 * Builds a Lease in the format of Terraform's `kubernetes` backend. If `holder` is undefined, the Terraform state is
 * unlocked.
 */
function state(holder: string | undefined, minutes = 0, manager = 'HashiCorp'): Lease {
  const info = {
    ID: holder,
    Operation: 'OperationTypeApply',
    Info: '',
    Who: 'anna@ci-7',
    Version: '1.9.5',
    Created: ago(minutes * MINUTE),
    Path: '',
  };
  const annotations = { 'app.terraform.io/lock-info': JSON.stringify(info) };
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {} } };
  return {
    metadata: {
      name: LEASE,
      namespace: 'infra',
      uid: 'x',
      labels: {
        tfstate: 'true',
        tfstateSecretSuffix: 'network',
        tfstateWorkspace: 'staging',
        'app.kubernetes.io/managed-by': 'terraform',
      },
      ...(holder === undefined ? {} : { annotations, managedFields: [{ manager, fieldsV1 }] }),
    },
    spec: { holderIdentity: holder ?? null },
  };
}

describe('Terraform states in the dashboard', () => {
  it('lists a locked state with its owner, its age and the unlock command', () => {
    const { rows, troubles } = refresh(new ViewModel(), NOW, state(ID, 5));
    expect(rows).toMatchObject([
      {
        kind: 'terraform',
        name: 'tfstate-staging-network',
        lease: LEASE,
        who: 'anna@ci-7',
        since: NOW - 300_000,
        command: `TF_WORKSPACE=staging terraform force-unlock ${ID}`,
      },
    ]);
    expect(troubles).toEqual([]);
    expect(refresh(new ViewModel(), NOW, state(undefined)).rows).toEqual([]);
  });

  it('reports a state as a problem after it has been locked for hours, and clears the problem on unlock', () => {
    const model = new ViewModel();
    expect(refresh(model, NOW, state(ID, 180, 'OpenTofu')).troubles).toMatchObject([
      {
        tone: 'warn',
        state: 'state locked',
        since: NOW - 180 * 60_000,
        sentence: expect.stringMatching(
          /^anna@ci-7 locked this Terraform state for apply\./,
        ) as string,
        command: `TF_WORKSPACE=staging tofu force-unlock ${ID}`,
      },
    ]);
    const { rows, troubles } = refresh(model, NOW, state(undefined));
    expect(rows).toEqual([]);
    expect(troubles).toMatchObject([{ state: 'resolved', sentence: 'The lock is free.' }]);
    expect(troubles[0]).not.toHaveProperty('command');
  });

  it('has a page for each locked state', () => {
    const asked = parseSubject(['terraform', 'infra', LEASE]);
    const page = pageOf(snapshotOf([state(ID, 5)]), asked, []);
    expect(keyOf(page.subject)).toBe(`terraform/infra/${LEASE}`);
    expect(page.terraform).toMatchObject({ who: 'anna@ci-7', workspace: 'staging', id: ID });
    expect(pageOf(snapshotOf([state(undefined)]), asked, []).terraform).toBeUndefined();
  });

  it('shows the unlock command even if the lock info annotation is missing', () => {
    const lease = state(ID, 180);
    delete lease.metadata.annotations;
    const [row] = refresh(new ViewModel(), NOW, lease).rows;
    expect(row).toMatchObject({
      who: 'unknown',
      command: `TF_WORKSPACE=staging terraform force-unlock ${ID}`,
    });
  });
});
