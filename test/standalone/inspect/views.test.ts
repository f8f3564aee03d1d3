import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { candidateFields, candidatesOf } from '../../../src/protocol/candidates.ts';
import { withPublished } from '../../../src/protocol/election-lease.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { findNamed, similarNames } from '../../../src/inspect/find.ts';
import type { LockView } from '../../../src/inspect/views.ts';
import { forAll } from '../fuzz/budget.ts';
import { lockLeases } from '../support/arbitraries.ts';
import {
  ago,
  described,
  entry,
  lease,
  listed,
  lock,
  snapshotOf,
  session,
  views,
} from '../support/leases.ts';

/** Returns the text of a lock entry that the session named `of` wrote `seconds` ago. */
function since(of: string, seconds: number, words: Record<string, number> = {}): string {
  return entry(of, { ...words, since: ago(seconds) });
}

function lockView(...leases: Lease[]): LockView {
  return views(...leases).find((view) => view.kind === 'Lock') as LockView;
}

describe('any Lease', () => {
  const text = fc.oneof(fc.string(), fc.constantFrom('', 'x', ago(5), 'session', 'lock', 'state'));
  const key = fc.oneof(
    text,
    text.map((id) => `holder.leasehold.dev/${id}`),
    text.map((id) => `queue.leasehold.dev/${id}`),
    fc
      .constantFrom('name', 'void', 'challenge', 'resign', 'transfer-to')
      .map((word) => `leasehold.dev/${word}`),
    fc.constantFrom('plan', 'run', 'last').map((word) => `schedule.leasehold.dev/${word}`),
  );
  const plan = {
    v: fc.nat(2),
    everyMs: fc.integer(),
    cron: text,
    timeZone: text,
    atMostMs: fc.nat(),
    atLeastMs: fc.nat(),
    attempt: text,
    tick: text,
    outcome: text,
  };
  const value = fc.oneof(
    text,
    fc.record(plan, { requiredKeys: [] }).map((fields) => JSON.stringify(fields)),
    fc
      .record({ session: text, since: text, ttl: fc.nat() })
      .map((words) => entry('x', { uid: 'u', mode: 'm', ...words })),
  );
  const manager = { time: text, fieldsV1: fc.constant({ 'f:spec': { 'f:renewTime': {} } }) };
  const metadata = {
    name: fc.constantFrom('a', 'b'),
    namespace: fc.constantFrom('ns', 'kube-node-lease'),
    uid: text,
    creationTimestamp: fc.option(text),
    labels: fc.dictionary(fc.constantFrom('leasehold.dev/role', 'x'), text),
    annotations: fc.dictionary(key, value),
    ownerReferences: fc.constant([]),
    managedFields: fc.array(fc.record(manager)),
  };
  const spec = {
    holderIdentity: fc.option(text),
    leaseDurationSeconds: fc.option(fc.integer()),
    acquireTime: fc.option(text),
    renewTime: fc.option(text),
    leaseTransitions: fc.option(fc.integer()),
    strategy: fc.option(text),
  };
  const malformed = fc.record(
    {
      metadata: fc.record(metadata, { requiredKeys: ['name'] }),
      spec: fc.record(spec, { requiredKeys: [] }),
    },
    { requiredKeys: ['metadata'] },
  );

  it('yields a JSON-serializable view, even if it is malformed', async () => {
    await forAll(
      100,
      [fc.array(fc.oneof(malformed, lockLeases(3)), { maxLength: 5 })],
      (leases) => {
        const shown = views(...(leases as Lease[]));
        expect(shown).toHaveLength(leases.length);
        expect(JSON.parse(JSON.stringify(shown))).toEqual(shown);
      },
    );
  });
});

describe('the view of a lock', () => {
  const held = { 'holder/aa-1': since('s-aa', 60) };

  it('shows the holder, and the waiters in queue order, with the states of their sessions', () => {
    const view = lockView(
      lock('lock', {
        ...held,
        'queue/cc-1': since('s-cc', 5, { seen: 9 }),
        'queue/bb-1': since('s-bb', 20, { seen: 8 }),
      }),
      session('s-aa', 4, { creationTimestamp: ago(100) }),
      session('s-bb', 16),
      session('s-cc', 0, { annotations: { 'leasehold.dev/void': 'x-1 cc-1' } }),
    );
    expect(view).toMatchObject({ state: 'held', longestWaitSeconds: 20 });
    expect(view.holders).toMatchObject([
      {
        session: 's-aa',
        sessionState: 'live',
        process: 's',
        heldSeconds: 60,
        sessionRemainingSeconds: 11,
        sessionAgeSeconds: 100,
      },
    ]);
    expect(view.queue).toMatchObject([
      { session: 's-bb', sessionState: 'overdue', sessionRemainingSeconds: -1, waitedSeconds: 20 },
      { session: 's-cc', sessionState: 'live', void: true, waitedSeconds: 5 },
    ]);
  });

  it.each([
    ['overdue', [session('s-aa', 16)]],
    ['blank', [session('s-aa', 1, {}, { holderIdentity: '' })]],
    ['missing', []],
    ['missing', [session('s-aa', 1, { uid: 'another' })]],
    ['void', [session('s-aa', 1, { annotations: { 'leasehold.dev/void': 'aa-1' } })]],
  ] as const)('derives the lock state "%s" from the holder\'s session Lease', (state, sessions) => {
    expect(lockView(lock('lock', held), ...sessions).state).toBe(state);
  });

  it('shows the state "unreadable" for a malformed holder entry, but not for a malformed waiter entry', () => {
    const view = lockView(lock('lock', { ...held, 'holder/bb-1': 'v=0' }), session('s-aa'));
    expect(view).toMatchObject({
      state: 'unreadable',
      unreadableHolders: ['bb-1'],
      probableHolders: [],
    });
    const lost = lockView(lock('lock', { 'holder/aa-1': 'v=0' }), session('s-aa'));
    expect(lost.probableHolders).toMatchObject([
      { attempt: 'aa-1', session: 's-aa', sessionState: 'live' },
    ]);
    expect(
      described(snapshotOf(lock('lock', { 'holder/aa-1': 'v=0' }), session('s-aa'))).join(''),
    ).toMatch(/probably holds it, and is alive. +Stop the holder first/);
    const queue = lockView(lock('lock', { ...held, 'queue/bb-1': '?' }), session('s-aa'));
    expect(queue).toMatchObject({ state: 'held', unreadableQueue: ['bb-1'] });
  });

  it('treats a Lease as a lock if it has holder entries, even without the role label', () => {
    const { annotations } = lock('lock', held).metadata;
    expect(views(lease('x', { ...(annotations && { annotations }) }))).toMatchObject([
      { kind: 'Lock' },
    ]);
  });

  it('falls back to acquireTime for a holder entry without a timestamp', () => {
    const spec = { acquireTime: ago(30) };
    const one = lockView(lock('lock', { 'holder/aa-1': entry('s-aa') }, spec));
    expect(one.holders[0]?.heldSeconds).toBe(30);
    const waiter = lockView(lock('lock', { ...held, 'queue/bb-1': entry('s-bb') }, spec));
    expect(waiter.queue[0]?.waitedSeconds).toBeNull();
  });

  it('shows a hold time of 0 s if the timestamp of the holder entry is in the future', () => {
    const view = lockView(lock('lock', { 'holder/aa-1': since('s-aa', -30) }));
    expect(view.holders[0]?.heldSeconds).toBe(0);
  });
});

describe('the view of a session', () => {
  it('lists the locks that the session holds or waits for, and ignores locks in other namespaces', () => {
    const elsewhere = lock('elsewhere', { 'holder/aa-3': entry('s-aa') });
    const [view] = views(
      session('s-aa'),
      lock('lock', { 'holder/aa-1': entry('s-aa') }),
      lock('Name', { 'queue/aa-2': entry('s-aa'), 'leasehold.dev/name': 'N / N' }),
      { ...elsewhere, metadata: { ...elsewhere.metadata, namespace: 'other' } },
    );
    expect(view).toMatchObject({ holds: ['lock'], waitsFor: ['N / N'], remainingSeconds: 14 });
  });

  it('takes the renewal time from managedFields (API server clock), not from spec.renewTime', () => {
    const managedFields = [
      { time: ago(3), fieldsV1: { 'f:spec': { 'f:renewTime': {} } } },
      { time: ago(1), fieldsV1: { 'f:metadata': {} } },
    ];
    const [view] = views(session('s-aa', 5_000, { managedFields }));
    expect(view).toMatchObject({ state: 'live', remainingSeconds: 12 });
  });
});

describe('the view of an election', () => {
  const led = {
    holderIdentity: 'a',
    leaseDurationSeconds: 15,
    leaseTransitions: 3,
    acquireTime: ago(50),
    renewTime: ago(2),
  };

  it.each([
    ['led', led],
    ['overdue', { ...led, renewTime: ago(16) }],
    ['free', { ...led, holderIdentity: '' }],
    ['free', { ...led, holderIdentity: null }],
  ] as const)(
    'derives the election state "%s" from the Lease\'s holderIdentity and renewTime',
    (state, spec) => {
      const leader = state === 'free' ? null : 'a';
      expect(views(lease('e', {}, spec))).toMatchObject([
        { kind: 'Election', state, transitions: 3, leader },
      ]);
    },
  );

  it('shows a pending request for the leader to resign, and the requested successor', () => {
    const annotations = { 'leasehold.dev/resign': 'a/3', 'leasehold.dev/resign-to': 'b' };
    expect(views(lease('e', { annotations }, led))).toMatchObject([
      { resignRequested: true, resignTo: 'b' },
    ]);
  });

  it('shows the value and priority that the current leader published, and lists the candidates', () => {
    const told = withPublished(lease('e', {}, led), { value: 'v', priority: 2 });
    const [a, b] = [
      { identity: 'a', priority: 2 },
      { identity: 'b c', priority: 7 },
    ] as const;
    const list = lock(leaseName(candidatesOf('e')).lease, {
      'holder/x-1': `${entry('s-aa')} ${candidateFields(a)}`,
      'holder/x-2': `${entry('gone')} ${candidateFields(b)}`,
    });
    const snapshot = snapshotOf(told, list, session('s-aa', 2));
    const [view] = snapshot.views(snapshot.facts);
    expect(view).toMatchObject({
      value: 'v',
      priority: 2,
      candidates: [
        { ...b, session: 'gone', sessionState: 'missing' },
        { ...a, session: 's-aa', sessionState: 'live' },
      ],
    });
    const lines = described(snapshot);
    expect(lines).toContain('  b c: priority 7, session gone: missing');
    expect(lines).toContain('  a: priority 2, leads, session s-aa');
    const followed = { ...told, spec: { ...led, holderIdentity: 'b', leaseTransitions: 4 } };
    expect(views(followed)).toMatchObject([{ value: null, priority: null, candidates: [] }]);
  });

  const heartbeat = { holderIdentity: 'n', leaseDurationSeconds: 40, renewTime: ago(2) };
  const ofServer = { 'apiserver.kubernetes.io/identity': 'kube-apiserver' };
  it.each([
    ['heartbeat of a node', lease('n', { namespace: 'kube-node-lease' }, heartbeat)],
    ['identity of an API server', lease('a', { labels: ofServer }, heartbeat)],
    ['heartbeat', lease('h', {}, heartbeat)],
    ['empty', lease('e')],
    [
      'of leasehold, with role state',
      lease('s', { labels: { 'leasehold.dev/role': 'state' } }, led),
    ],
  ])('does not show a Lease of the category "%s" as an election', (description, other) => {
    expect(views(other)).toMatchObject([{ kind: 'Other', description }]);
  });

  it('treats a Lease with spec.strategy (coordinated leader election) as an election', () => {
    const strategy = 'OldestEmulationVersion';
    expect(views(lease('kcm', {}, { ...heartbeat, strategy }))).toMatchObject([
      { kind: 'Election', strategy },
    ]);
  });
});

describe('a counter, latch or barrier', () => {
  const BARRIER = 'v=1 kind=barrier parties=3 era=a-1 generation=7 previous=- abandoned=0';
  const state = (name: string, text: string, more: Record<string, string> = {}): Lease => {
    const annotations = { 'leasehold.dev/state': text, ...more };
    const labels = { 'leasehold.dev/role': 'state' };
    return lease(name, { labels, annotations }, { renewTime: ago(5) });
  };
  const snapshot = snapshotOf(
    state('orders', 'v=1 kind=counter value=42 writes=17 forgotten=0'),
    state('imported', 'v=1 kind=latch count=3 left=1 round=1 opened=0 writes=2'),
    state('exported', 'v=1 kind=latch count=3 left=0 round=1 opened=1 writes=3'),
    state('phase', `${BARRIER} broken=0 writes=1`, { 'party.leasehold.dev/a-1': entry('a') }),
    state('failed', `${BARRIER} broken=1 writes=9`),
    state('newer', 'v=1 kind=queue length=3 writes=9'),
    state('garbled', 'counter'),
  );

  it('is listed with its current value', () => {
    expect(listed(snapshot, 'state', true)).toEqual([
      'STATE     KIND     SAYS            CHANGED  WRITES  LEASE',
      'orders    counter  42              5s ago   17      orders',
      'imported  latch    1 of 3 left     5s ago   2       imported',
      'exported  latch    open            5s ago   3       exported',
      'phase     barrier  1 of 3 arrived  5s ago   1       phase',
      'failed    barrier  broken          5s ago   9       failed',
      'newer     queue    length=3        5s ago   9       newer',
      'garbled   -        unreadable      5s ago   0       garbled',
    ]);
  });

  it('is shown by leasehold describe, which suggests reset() for a broken barrier', () => {
    const all = snapshot.facts.map((facts) => described(snapshot, facts));
    expect(all[0]?.slice(0, 5)).toEqual([
      'Counter     orders',
      'Namespace   ns',
      'Value       42',
      'Changed     5s ago, at 2026-11-21 09:30:08Z',
      'Writes      17 so far',
    ]);
    expect(all[4]?.join('\n')).toContain('reset()');
    expect(all[6]?.[0]).toBe('State       garbled');
  });
});

describe('lookup by name', () => {
  const LONG = 'nightly-report-eu-acd0a7fc7fe82791';
  const { facts } = snapshotOf(
    session('invoices'),
    lock(LONG, { 'leasehold.dev/name': 'nightly report / EU' }),
    lock('invoices'),
    lease('billing', {}, { leaseTransitions: 1 }),
  );

  it('finds a lock by lock name or Lease name, and prefers the lock to a session with the same name', () => {
    for (const name of ['nightly report / EU', LONG]) {
      expect(findNamed(facts, name)?.lease).toBe(LONG);
    }
    expect(findNamed(facts, 'invoices')?.kind).toBe('lock');
    expect(findNamed(facts, 'nobody')).toBeUndefined();
  });

  it.each([
    ['invoces', ['invoices']],
    ['night', ['nightly report / EU']],
    ['Biling', ['billing']],
    ['x', []],
    ['something else', []],
  ])('given the unknown name "%s", suggests the similar names %j', (name, near) => {
    expect(similarNames(facts, name)).toEqual(near);
  });
});
