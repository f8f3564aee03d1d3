import { describe, expect, it } from 'vitest';
import { checkLeases } from '../../../src/admin/commands/doctor/check-leases.ts';
import { judgeOperator } from '../../../src/admin/commands/doctor/check-operator.ts';
import { checkPodLocks } from '../../../src/admin/commands/doctor/check-pod-locks.ts';
import { checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import { description } from '../../../src/admin/commands/describe/description.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { actionsOf } from '../../../src/dashboard/server/actions.ts';
import { DEPLOYMENT_REMEDY } from '../../../src/diagnosis/workloads/rollout.ts';
import { lockStateOrProblem } from '../../../src/inspect/shown-state.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import type { PodList } from '../../../src/inspect/pod-list.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { formatPodEntry, newPodSession } from '../../../src/protocol/pod-lock/entry.ts';
import { lockingPod, type WaitingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { POD_LOCK_PROBLEM_KINDS } from '../../../src/diagnosis/pod-locks/kinds.ts';
import { AT, ago, entry, lease, listed, lock, pausedLock, session } from '../support/leases.ts';

const HOUR_AGO = ago(3_600);
const LABEL = { 'leasehold.dev/lock': 'db' };
const GATED = { schedulingGates: [{ name: 'leasehold.dev/lock' }] };
const TOKEN = { 'leasehold.dev/fence': '393216' };

interface PodParts {
  readonly metadata?: object;
  readonly spec?: object;
  readonly status?: object;
}

function gated(name: string, { metadata, spec = GATED, status }: PodParts = {}): WaitingPod {
  const names = { name, namespace: 'ns', uid: name, creationTimestamp: HOUR_AGO };
  const all = { ...names, resourceVersion: '1', labels: LABEL, ...metadata };
  return lockingPod({ metadata: all, spec, status }) as WaitingPod;
}

function running(name: string, { metadata, ...parts }: PodParts = {}): WaitingPod {
  const defaults = { spec: { nodeName: 'node-1' }, status: { phase: 'Running' } };
  return gated(name, { ...defaults, metadata: { annotations: TOKEN, ...metadata }, ...parts });
}

function sessionOf(pod: WaitingPod): Lease {
  const { metadata, spec } = newPodSession(pod, '0a', HOUR_AGO);
  return lease(metadata.name, metadata, spec);
}

/** The lock `db` with these Pods in its record, and their sessions. */
function record(holder: WaitingPod | undefined, queue: WaitingPod[] = [], more = {}): Lease[] {
  const textOf = (pod: WaitingPod, seen?: bigint): string => {
    const { name, uid = '' } = sessionOf(pod).metadata;
    return formatPodEntry(pod, { name, uid }, seen, HOUR_AGO);
  };
  const waiters = queue.map((pod, index) => [`queue/q-${index}`, textOf(pod, 1n)] as const);
  const holders = holder && { 'holder/h-1': `${textOf(holder)} fence=7` };
  const db = lock('db', { ...holders, ...Object.fromEntries(waiters), ...more });
  return [db, ...[...(holder ? [holder] : []), ...queue].map(sessionOf)];
}

function snapshotOf(leases: Lease[], pods: WaitingPod[], more: Partial<PodList> = {}): Snapshot {
  return new Snapshot(leases.map(factsOf), AT, { pods, listed: 'all', namespace: 'ns', ...more });
}

function viewOf(snapshot: Snapshot) {
  const facts = snapshot.lockNamed('ns', 'db');
  if (!facts) throw new Error('the lock is not in the snapshot');
  return snapshot.view(facts);
}

function described(snapshot: Snapshot): string {
  const facts = snapshot.lockNamed('ns', 'db');
  const problems = facts ? new Diagnosis(snapshot).of(facts) : [];
  return [
    ...description(viewOf(snapshot), { nodes: new Map(), events: [], at: AT, problems }, 80),
  ].join('\n');
}

const holder = running('holder');
const next = gated('next');

describe('a lock with Pods', () => {
  it('is described with its Pods, and with the token that the holder has received', () => {
    const annotations = {
      'leasehold.dev/lock-namespace': 'ns',
      'leasehold.dev/until': 'ready',
      'leasehold.dev/at-most': '10m',
    };
    const outside = gated('outside', { metadata: { namespace: 'team', annotations } });
    const snapshot = snapshotOf(record(holder, [next]), [holder, next, outside]);
    expect(described(snapshot)).toMatchInlineSnapshot(`
      "Lock        db
      Namespace   ns
      State       held

      Holder      Pod holder
        Status    Running on node node-1
        Holds     until it ends
        Held      for 60m, since 2026-11-21 08:30:13Z
        Session   holder-0a
        Attempt   h-1, mode exclusive
        Fence     393216

      Queue       2 waiting, the longest for 60m; in queue order
        #  WAITER            WAITED  STATE  WILL HOLD
        1  Pod next          60m     gated  until it ends
        2  Pod team/outside  60m     gated  until it is ready, at most 10m

      Events      none

      What to do
        Cause: the queue of lock db has not moved for 60m: Pod holder holds it, and 2
        waiters are queued.
        If Pod holder should have finished by now, delete that Pod:
        kubectl delete pod holder -n ns"
    `);
    expect(listed(snapshot, 'lock', true)).toMatchInlineSnapshot(`
      [
        "LOCK  HOLDER      STATE  HELD  WAITERS  LONGEST  PROCESS  TTL LEFT       MODE       FENCE   LEASE",
        "db    Pod holder  held   60m   2        60m      holder   until it ends  exclusive  393216  db",
      ]
    `);
    expect(listed(snapshot, 'session', true)).toMatchInlineSnapshot(`
      [
        "SESSION    STATE  AGE  TTL LEFT  HOLDS  WAITS  PROCESS  TTL  POD  VOID",
        "holder-0a  live   -    no ttl    1      0      holder   -    -    0",
        "next-0a    live   -    no ttl    0      1      next     -    -    0",
      ]
    `);
  });

  it('summarizes thousands of waiting Pods in text, and has all of them in JSON', () => {
    const many = Array.from({ length: 5_000 }, (_, index) => gated(`job-${index}`));
    const snapshot = snapshotOf(record(holder, [next]), [holder, next, ...many]);
    expect(viewOf(snapshot).pods?.beyondQueue).toHaveLength(5_000);
    expect(described(snapshot)).toContain('5001 waiting');
    expect(described(snapshot)).toContain(
      'and 4980 more: kubectl get pods -n ns -l leasehold.dev/lock=db',
    );
  });

  it('never gives the name of a Pod in another namespace as `pod`', () => {
    const annotations = { ...TOKEN, 'leasehold.dev/lock-namespace': 'ns' };
    const foreign = running('foreign', { metadata: { namespace: 'team', annotations } });
    const snapshot = snapshotOf(record(foreign, [next]), [foreign, next]);
    expect(viewOf(snapshot).holders).toMatchObject([{ pod: null, podLock: { namespace: 'team' } }]);
    expect(described(snapshot)).toContain('kubectl describe pod foreign -n team');
  });

  it('is shown from its record alone, with a note, if Pods cannot be listed', () => {
    const text = described(snapshotOf(record(holder, [next]), [], { listed: 'none' }));
    expect(text).toMatch(/Holder +Pod holder\n +Holds +until it ends/);
    expect(text).toContain(`Fence     ${7 * 65_536}`);
    expect(text).toContain('the list of waiting Pods might be incomplete');
  });

  it('is shown before it has a Lease, but only in its own namespace', () => {
    expect(viewOf(snapshotOf([], [next]))).toMatchObject({ state: 'free', waiting: 1 });
    expect(snapshotOf([], [next], { namespace: 'other' }).facts).toEqual([]);
    const parts = snapshotOf([lease('x', { namespace: 'other' })], [next], {
      namespace: undefined,
    });
    const counts = [...parts.byNamespace()].map(([name, one]) => [
      name,
      one.podLocks.problems().length,
    ]);
    expect(Object.fromEntries(counts)).toEqual({ ns: 1, other: 0 });
  });
});

describe('doctor', () => {
  const operator = (leases: Lease[]) =>
    judgeOperator({ leases, namespaces: undefined, at: AT }, 'ns');
  const election = (renewed: number) =>
    lease('o', {}, { holderIdentity: 'o', leaseDurationSeconds: 15, renewTime: ago(renewed) });
  const RUNS = operator([election(1)]);
  const replica = (revision: string) => ({
    labels: { ...LABEL, 'pod-template-hash': revision },
    ownerReferences: [{ kind: 'ReplicaSet', name: `web-${revision}` }],
  });
  const heldBy = (parts: PodParts, others: WaitingPod[] = [], more = {}): Snapshot => {
    const pod = running('holder', parts);
    return snapshotOf(record(pod, [], more), [pod, ...others]);
  };
  const permits = (count: string) => ({ annotations: { 'leasehold.dev/permits': count } });
  const DELETE = 'kubectl delete pod holder -n ns';

  const production = running('holder', { metadata: { namespace: 'prod' } });
  /** The entries of older operators do not name their lock's namespace. */
  const restored = JSON.parse(
    JSON.stringify(record(production, [next])).replace(' in=prod', ''),
  ) as Lease[];
  const nodeLost = [
    { type: 'Ready', status: 'False', lastTransitionTime: ago(1) },
    { type: 'ContainersReady', status: 'True' },
  ];

  const cases = {
    'lock-lost': [snapshotOf([], [holder]), DELETE],
    'holder-not-working': [
      heldBy({ status: { phase: 'Running', containerStatuses: [{ name: 'main' }] } }, [next]),
      DELETE,
    ],
    'holder-ending': [
      heldBy({ status: { phase: 'Failed' } }, [next]),
      'kubectl describe pod holder',
    ],
    'holder-not-stopping': [
      heldBy({ metadata: { deletionTimestamp: ago(60) } }),
      'kubectl get node node-1',
    ],
    'holder-copied': [
      snapshotOf(restored, [production, next]),
      'leasehold release db --force --attempt h-1 -n ns',
    ],
    orphaned: [
      snapshotOf(record(holder), [
        gated('holder', { metadata: { annotations: { 'leasehold.dev/max-wait': '1m' } } }),
      ]),
      DELETE,
    ],
    'job-idle': [
      snapshotOf(
        record(
          gated('holder', {
            metadata: {
              annotations: { 'leasehold.dev/scope': 'job' },
              ownerReferences: [
                {
                  apiVersion: 'batch/v1',
                  kind: 'Job',
                  name: 'migrate',
                  uid: '1',
                  controller: true,
                },
              ],
            },
          }),
          [],
        ),
        [{ ...holder, end: 'proven', reportedAt: AT - 640_000 }],
      ),
      'kubectl delete job migrate -n ns',
    ],
    'other-gate': [
      snapshotOf(
        [],
        [
          gated('holder', {
            spec: { schedulingGates: [...GATED.schedulingGates, { name: 'kueue' }] },
          }),
        ],
      ),
      DELETE,
    ],
    paused: [snapshotOf([pausedLock('db')], [next]), 'leasehold resume db -n ns'],
    'invalid-request': [snapshotOf([], [gated('holder', { metadata: permits('x') })]), DELETE],
    'not-gated': [snapshotOf([], [gated('holder', { spec: {} })]), DELETE],
    'rollout-deadlock': [
      heldBy({ metadata: replica('a') }, [gated('new', { metadata: replica('b') })]),
      'kubectl patch deployment web -n ns',
    ],
    'holder-unschedulable': [heldBy({ spec: { schedulingGates: [{ name: 'kueue' }] } }), DELETE],
    'holder-not-ready': [heldBy({ status: { phase: 'Pending' } }), DELETE],
    'holder-node-lost': [
      heldBy({ status: { phase: 'Running', conditions: nodeLost } }),
      'kubectl taint node node-1 node.kubernetes.io/out-of-service',
    ],
    'holder-missing': [snapshotOf(record(holder, []), []), 'kubectl get pods -A'],
    'permits-disagree': [
      heldBy({}, [gated('next', { metadata: permits('2') })], {
        'queue/p-1': entry('p-0', { seen: 1 }),
      }),
      'kubectl delete pod next -n ns',
    ],
    'waits-for-itself': [
      heldBy({}, [], { 'queue/p-1': entry('p-0', { principal: 'pod:holder', seen: 1 }) }),
      DELETE,
    ],
    'not-processed': [snapshotOf([], [next]), 'kubectl describe pod next -n ns'],
  } as const;

  it.for(POD_LOCK_PROBLEM_KINDS)('reports the problem %s with a command', (kind) => {
    const [snapshot, command] = cases[kind];
    const findings = checkPodLocks('ns', snapshot, RUNS);
    expect(findings).toMatchObject([{ check: 'pod-locks', data: { kind } }]);
    expect(findings[0]?.remedy).toContain(command);
    if (snapshot.lockNamed('ns', 'db')) expect(described(snapshot)).toContain(command);
  });

  it.for([
    [[], 'no operator is installed', 'helm install'],
    [[election(600)], 'is not running', 'kubectl get pods'],
    [[election(1)], 'the cause is unknown', '--reuse-values --set operator.podLocks=true'],
  ] as const)('says why gated Pods are not queued: case %#', ([leases, why, command]) => {
    const [finding] = checkPodLocks('ns', snapshotOf([], [next]), operator([...leases]));
    expect(finding?.message).toContain(why);
    expect(finding?.remedy).toContain(command);
  });

  it('shows a deadlocked rollout as the state of its lock, with the remedy for its manifest', () => {
    const [snapshot] = cases['rollout-deadlock'];
    expect(lockStateOrProblem(viewOf(snapshot))).toBe('rollout-deadlock');
    expect(lockStateOrProblem(viewOf(heldBy({}, [next])))).toBe('held');
    expect(checkPodLocks('ns', snapshot, RUNS)[0]?.remedy).toContain(DEPLOYMENT_REMEDY);
  });

  it("quotes the operator's error instead of guessing that Pod locks are off", () => {
    const evidence = {
      suspected: new Set(['not-processed next']),
      errors: new Map([['next', 'denied by policy scc']]),
    };
    const [finding] = checkPodLocks('ns', snapshotOf([], [next]), RUNS, evidence);
    expect(finding?.message).toContain('denied by policy scc');
    expect(finding?.remedy).not.toContain('podLocks');
  });

  it.for(['all', 'some'] as const)(
    'never suggests deleting the Pod of a restored entry, with %s Pods listed',
    (listed) => {
      const snapshot = snapshotOf(restored, listed === 'all' ? [production, next] : [next], {
        listed,
      });
      expect(described(snapshot)).not.toContain('delete pod');
      expect(actionsOf(viewOf(snapshot)).map(({ repair }) => repair)).toEqual(['take']);
    },
  );

  it('recognizes a restored entry when it checks all namespaces', () => {
    const part = snapshotOf(restored, [production, next], { namespace: undefined })
      .byNamespace()
      .get('ns');
    expect(part?.podLocks.problems()).toMatchObject([{ problem: { kind: 'holder-copied' } }]);
  });

  it('reports Pods that are queued while no operator runs', () => {
    const snapshot = snapshotOf(record(holder, [next]), [holder, next]);
    expect(checkPodLocks('ns', snapshot, operator([]))).toMatchObject([{ level: 'bad' }]);
  });

  it('reports a holder that has ended only if a second read confirms it', () => {
    const snapshot = heldBy({ spec: {}, status: { phase: 'Failed' } });
    const after = (...keys: string[]) =>
      checkPodLocks('ns', snapshot, RUNS, { suspected: new Set(keys), errors: new Map() });
    expect(after()).toMatchObject([{ level: 'good' }]);
    expect(after('not-processed holder')).toMatchObject([
      { level: 'bad', data: { kind: 'not-processed' } },
    ]);
  });

  it.for(['none', 'some'] as const)(
    'warns if a list of Pods fails, and %s are listed',
    (listed) => {
      const pods = listed === 'some' ? [holder] : [];
      const failure = 'cannot list Pods: timeout';
      const snapshot = snapshotOf(record(holder), pods, { listed, failure });
      expect(checkPodLocks('ns', snapshot, RUNS)).toMatchObject([
        { level: 'warning', message: expect.stringContaining(failure) as unknown },
      ]);
    },
  );

  it('says that a holder was not checked if some Pods could not be listed', () => {
    const snapshot = snapshotOf(record(holder, []), [], { listed: 'some' });
    expect(checkPodLocks('ns', snapshot, RUNS)).toMatchObject([{ level: 'info' }]);
  });

  it('reports one finding for many Pods of a wrong template', () => {
    const pods = ['a', 'b', 'c'].map((name) => gated(name, { spec: {} }));
    expect(checkPodLocks('ns', snapshotOf([], pods), RUNS)).toMatchObject([{ data: { pods: 3 } }]);
  });

  it('finds nothing wrong with a long hold, or with a missing or leftover session of a Pod', () => {
    const leases = record(holder, [next]).filter(({ metadata }) => metadata.name !== 'holder-0a');
    const snapshot = snapshotOf([...leases, sessionOf(gated('left'))], [holder, next]);
    const findings = [
      ...checkLeases(snapshot),
      ...checkStuck(snapshot),
      ...checkPodLocks('ns', snapshot, RUNS),
    ];
    expect(findings.filter(({ level }) => level !== 'good')).toEqual([]);
    const shown = snapshot.withoutInternalLocks(snapshot.facts);
    expect(shown.map(({ name }) => name)).toEqual(['db', 'next-0a']);
  });

  it('reports a process that has blocked waiting Pods for a long time', () => {
    const leases = record(undefined, [next], { 'holder/p-1': entry('p-0') });
    const [finding] = checkStuck(snapshotOf([...leases, session('p-0')], [next]));
    expect(finding?.message).toBe(
      'the queue of lock db has not moved for 60m: p holds it, and 1 waiter is queued',
    );
  });
});
