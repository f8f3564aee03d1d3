import { describe, expect, it } from 'vitest';
import { previewAction } from '../../../src/dashboard/server/action-preview.ts';
import { actionOn } from '../../../src/dashboard/server/actions.ts';
import { pageOf } from '../../../src/dashboard/server/page.ts';
import { EMPTY_POD_CONTEXT } from '../../../src/dashboard/server/pod-context.ts';
import { ViewModel } from '../../../src/dashboard/server/view-model.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import { rowsOf } from '../../../src/dashboard/server/rows.ts';
import { parseSubject } from '../../../src/dashboard/server/subjects.ts';
import { History } from '../../../src/dashboard/server/timeline.ts';
import type { Row } from '../../../src/dashboard/shared/messages.ts';
import { search } from '../../../src/dashboard/web/search.ts';
import { factsOf, type Facts } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { Change } from '../../../src/inspect/views.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { lockingPod, type LockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { POD_LOCK_PROBLEM_KINDS } from '../../../src/diagnosis/pod-locks/kinds.ts';
import { AT, ago, entry, lock, pausedLock, session } from '../support/leases.ts';

const NEVER = 2_147_483_647;
const DATABASE = parseSubject(['lock', 'ns', 'database']);
const RUNNING = { isGated: false, fence: '65536', node: 'node-1', phase: 'Running' };

function manifest(name: string, annotations = {}, namespace = 'ns') {
  const labels = { 'leasehold.dev/lock': 'database' };
  return {
    metadata: { name, namespace, uid: `uid-${name}`, resourceVersion: '1', labels, annotations },
    spec: { schedulingGates: [{ name: 'leasehold.dev/lock' }] },
  };
}

/** Builds a Pod that has requested the lock `database` for ten minutes. It is gated unless `fields` say otherwise. */
function pod(name: string, fields: Partial<LockingPod> = {}, annotations = {}): LockingPod {
  const parsed = lockingPod(manifest(name, annotations, fields.namespace));
  if (!parsed) throw new Error('not a Pod');
  return { ...parsed, createdAt: AT - 600_000, ...fields };
}

function podEntry(name: string, fields = {}): string {
  const own = { ttl: NEVER, pod: `uid-${name}`, name: `ns/${name}`, grace: 30, since: ago(400) };
  return entry(`${name}-0a`, { ...own, ...fields });
}

/** Builds the lock `database`, which the Pod `holder` holds, and that Pod's session. */
function held(fields = {}, others = {}): Lease[] {
  const labels = { 'leasehold.dev/role': 'session', 'leasehold.dev/locking-pod': 'uid-holder' };
  return [
    lock('database', { 'holder/0a-1': podEntry('holder', fields), ...others }),
    session('holder-0a', 400, { labels }, { leaseDurationSeconds: NEVER }),
  ];
}

function snapshotOf(leases: readonly Lease[], pods: readonly LockingPod[]): Snapshot {
  return new Snapshot(leases.map(factsOf), AT, { pods, listed: 'all', namespace: undefined });
}

function problemsOf(leases: readonly Lease[], ...pods: LockingPod[]) {
  return findProblems(snapshotOf(leases, pods), EMPTY_POD_CONTEXT);
}

function backlog(length: number): LockingPod[] {
  return Array.from({ length }, (_, index) =>
    pod(`backup-${index}`, { createdAt: AT - 20_000 + index }),
  );
}

describe("Pod locks in the dashboard's list", () => {
  it('names the holding Pod, counts and finds all waiting Pods, and hides the sessions of Pods', () => {
    const rows = rowsOf(snapshotOf(held(), [pod('holder', RUNNING), ...backlog(300)]));
    expect(rows).toMatchObject([
      { state: 'held', who: 'Pod holder', note: 'until it ends', waiting: 300 },
    ]);
    expect(search(rows, 'backup-299')).toEqual(rows);
  });

  it('lists a lock that has no Lease while gated Pods wait for it', () => {
    expect(rowsOf(snapshotOf([], backlog(2)))).toMatchObject([
      { kind: 'lock', name: 'database', state: 'free', waiting: 2, waitsSince: AT - 20_000 },
    ]);
  });

  it("updates a lock's row when a Pod starts to wait, although the Lease is unchanged", () => {
    const cache = new WeakMap<Facts, Row>();
    const facts = [lock('database', { 'holder/0a-1': entry('a-0a') }), session('a-0a')].map(
      factsOf,
    );
    const waiting = (pods: LockingPod[]) =>
      rowsOf(new Snapshot(facts, AT, { pods, listed: 'all', namespace: 'ns' }), undefined, cache)[0]
        ?.waiting;
    expect([waiting([]), waiting(backlog(1)), waiting([])]).toEqual([0, 1, 0]);
  });
});

describe("Pod locks in the dashboard's problem list", () => {
  const ofRevision = (revision: string) => ({
    workload: { kind: 'Deployment', name: 'web', revision } as const,
  });
  const ownCall = { 'queue/0b-1': entry('app-0b', { seen: 1, principal: 'pod:uid-holder' }) };
  const crashed = {
    name: 'main',
    isRunning: false,
    isReady: false,
    reason: 'Error',
    restarts: 5,
    exitedAt: AT,
  };
  const paused = pausedLock('database');
  const cases = {
    'invalid-request': ['invalid', [], pod('a', {}, { 'leasehold.dev/permits': 'x' })],
    orphaned: ['orphaned', [], pod('a', {}, { 'leasehold.dev/max-wait': '1m' })],
    'not-gated': ['not gated', [], pod('a', { isGated: false })],
    'rollout-deadlock': [
      'rollout stuck',
      held(),
      pod('holder', { ...RUNNING, ...ofRevision('1') }),
      pod('new', ofRevision('2')),
    ],
    'holder-unschedulable': [
      'unscheduled',
      held(),
      pod('holder', { ...RUNNING, phase: 'Pending', unschedulable: '0/3 nodes are available.' }),
    ],
    'holder-not-ready': ['not ready', held({ until: 'ready' }), pod('holder', RUNNING)],
    'lock-lost': ['lock lost', [], pod('a', RUNNING)],
    'holder-not-working': [
      'not working',
      held(),
      pod('holder', { ...RUNNING, containers: [crashed] }),
      pod('a'),
    ],
    'holder-ending': ['ending', held(), pod('holder', { ...RUNNING, end: 'unproven' }), pod('a')],
    'holder-copied': ['copied', held({ name: 'prod/holder', in: 'prod' })],
    'job-idle': [
      'Job idle',
      held({ job: 'migrate/1', in: 'ns' }),
      pod('holder', { ...RUNNING, end: 'proven', reportedAt: AT - 640_000 }),
    ],
    'other-gate': ['other gate', [], pod('a', { otherGates: ['kueue'] })],
    paused: ['paused', [paused], pod('a')],
    'holder-node-lost': ['node lost', held(), pod('holder', { ...RUNNING, nodeNotReadySince: AT })],
    'holder-not-stopping': [
      'not stopping',
      held(),
      pod('holder', { ...RUNNING, deletionDeadline: AT - 60_000 }),
    ],
    'holder-missing': ['Pod missing', held()],
    'permits-disagree': [
      'disagreement',
      [
        lock('database', { 'holder/0b-1': entry('app-0b', { mode: 'permit', weight: 1, of: 3 }) }),
        session('app-0b'),
      ],
      pod('a'),
    ],
    'waits-for-itself': [
      'deadlock',
      [...held({}, ownCall), session('app-0b')],
      pod('holder', RUNNING),
    ],
    'not-processed': ['not processed', [], pod('a')],
  } satisfies Record<string, [string, Lease[], ...LockingPod[]]>;

  const OTHER_TARGETS: Partial<Record<keyof typeof cases, string>> = {
    orphaned: 'a',
    'lock-lost': 'a',
    'holder-copied': 'database',
    paused: 'database',
  };

  it.for(POD_LOCK_PROBLEM_KINDS)('explains the problem %s once, with its remedy', (kind) => {
    const [state, leases, ...pods] = cases[kind];
    const [{ problem } = {}] = snapshotOf(leases, pods).podLocks.problems();
    expect(problem?.kind).toBe(kind);
    const found = problemsOf(leases, ...pods);
    expect(found).toMatchObject([{ state, remedy: problem?.remedy[0].text, isPodProblem: true }]);
    expect(found[0]?.sentence).toContain(problem?.cause.slice(1));
    const isOfHolder = /^holder-(unschedulable|not-ready|not-working)$/.test(kind);
    expect(found[0]?.action?.target).toBe(isOfHolder ? 'holder' : OTHER_TARGETS[kind]);
  });

  it('shows a lost lock only once the watch of Pods has had time to catch up', () => {
    const model = new ViewModel();
    const list = { pods: [pod('a', RUNNING)], listed: 'all', namespace: 'ns' } as const;
    const after = (ms: number) =>
      model.updateProblems(new Snapshot([], AT + ms, list), EMPTY_POD_CONTEXT);
    expect([after(0), after(1_000), after(5_000)]).toMatchObject([
      undefined,
      undefined,
      [{ state: 'lock lost' }],
    ]);
  });

  it('warns of a long hold by a Pod only if a process waits', () => {
    const waitedFor = (waiter: string) =>
      problemsOf(
        [...held({}, { 'queue/0b-1': waiter }), session('app-0b')],
        pod('holder', RUNNING),
      );
    expect(waitedFor(podEntry('next', { seen: 1 }))).toEqual([]);
    expect(waitedFor(entry('app-0b', { seen: 1, since: ago(400) }))).toMatchObject([
      {
        state: 'held long',
        tone: 'warn',
        sentence: 'Held by Pod holder, until it ends. 1 waiting.',
      },
    ]);
  });

  it('shows the same mistake in many Pods as one problem', () => {
    const pods = backlog(500).map((one) => ({ ...one, isGated: false }));
    expect(problemsOf([], ...pods)).toMatchObject([
      {
        kind: 'pod',
        name: 'backup-0',
        affected: 'The same applies to Pod backup-1, Pod backup-2 and 497 more.',
      },
    ]);
  });
});

describe('the page of a Pod lock', () => {
  const queued = { 'queue/0b-1': podEntry('next', { seen: 1, since: ago(5) }) };
  const snapshot = snapshotOf(held({}, queued), [
    pod('holder', RUNNING),
    pod('next'),
    ...backlog(5_000),
  ]);
  const queueOf = (from: number, search = '') =>
    pageOf(snapshot, DATABASE, [], { from, search }).queue;

  it('stays small if thousands of Pods wait, and can page and search through all of them', () => {
    expect(JSON.stringify(pageOf(snapshot, DATABASE, [])).length).toBeLessThan(20_000);
    expect(queueOf(20).waiters[0]).toMatchObject({ position: 21, name: 'Pod backup-19' });
    expect(queueOf(9_000)).toMatchObject({ from: 5_000, waiters: [{ name: 'Pod backup-4999' }] });
    expect(queueOf(0, 'Backup-4321')).toMatchObject({ matches: 1, waiters: [{ position: 4_323 }] });
  });

  it("counts a Pod's wait from its creation, and not from its entry", () => {
    expect(queueOf(0).waiters[0]).toMatchObject({ name: 'Pod next', since: AT - 600_000 });
    const podLock = { namespace: 'ns', name: 'holder', uid: 'uid-holder' };
    const granted = { ...DATABASE, type: 'granted', time: ago(400), waitedSeconds: 5, podLock };
    const [wait] = pageOf(snapshot, DATABASE, [granted as unknown as Change]).waits;
    expect(wait).toMatchObject({ who: 'Pod holder', since: AT - 600_000, until: AT - 400_000 });
  });

  it('keeps the previous holders in the timeline when hundreds of waiters give up', () => {
    const history = new History();
    history.add({ ...DATABASE, type: 'released' } as unknown as Change);
    const gaveUp = { ...DATABASE, type: 'gave-up' } as unknown as Change;
    for (let count = 0; count < 500; count += 1) history.add(gaveUp);
    expect(history.of(DATABASE)).toHaveLength(100);
    expect(history.of(DATABASE)[0]?.type).toBe('released');
  });

  it('offers no release request, and deletes the Pod in its own namespace', () => {
    const other = snapshotOf(held({ name: 'team/holder' }), [
      pod('holder', { ...RUNNING, namespace: 'team' }, { 'leasehold.dev/lock-namespace': 'ns' }),
    ]);
    expect(pageOf(other, DATABASE, []).actions).toMatchObject([
      { repair: 'delete-pod', namespace: 'team', lockingPod: { lockNamespace: 'ns' } },
      { repair: 'take', namespace: 'ns' },
    ]);
  });
});

describe('the dialog for taking a lock from a Pod', () => {
  const preview = (response: object) => {
    const transport = { request: () => Promise.resolve(response) } as unknown as Transport;
    const action = actionOn('take', DATABASE, { attempt: '0a-1' });
    return previewAction(action, snapshotOf(held(), []), transport);
  };
  const running = (metadata = {}) => ({
    kind: 'done',
    body: {
      metadata: { ...manifest('holder').metadata, ...metadata },
      spec: { nodeName: 'node-1' },
      status: { phase: 'Running' },
    },
  });

  it('says that the Pod will keep running and offers to delete it, also if the Pod cannot be read', async () => {
    for (const response of [running(), { kind: 'refused', status: 403 }]) {
      const { said, risk, first } = await preview(response);
      expect(said?.[0]).toMatch(/^Pod holder will keep running/);
      expect([risk?.tone, first?.repair, first?.target]).toEqual(['bad', 'delete-pod', 'holder']);
    }
  });

  it('warns about the node of a terminating Pod, and offers no second deletion', async () => {
    const { said, risk, first } = await preview(running({ deletionTimestamp: ago(60) }));
    expect(said?.[1]).toContain('node node-1 is shut down');
    expect([risk?.tone, first]).toEqual(['bad', undefined]);
  });

  it('does not offer to delete a replacement Pod of the same name', async () => {
    const { said, first } = await preview(running({ uid: 'other' }));
    expect(said?.[0]).toMatch(/^Pod holder is gone/);
    expect(first).toBeUndefined();
  });
});
