import { describe, expect, test } from 'vitest';
import { formatPodEntry } from '../../../src/protocol/pod-lock/entry.ts';
import {
  lockingPod,
  type LockingPod,
  type WaitingPod,
} from '../../../src/protocol/pod-lock/locking-pod.ts';
import { diagnosePodLocks } from '../../../src/diagnosis/pod-locks/problems.ts';
import { parseRequest } from '../../../src/protocol/pod-lock/request.ts';
import { parseRecord } from '../../../src/protocol/record.ts';

const CREATED = '2026-01-01T00:00:00Z';
const LABEL = { 'leasehold.dev/lock': 'database' };
const GATED = { schedulingGates: [{ name: 'leasehold.dev/lock' }] };

function pod(name: string, parts: { metadata?: object; spec?: object; status?: object } = {}) {
  const metadata = {
    name,
    namespace: 'shop',
    uid: name,
    creationTimestamp: CREATED,
    labels: LABEL,
  };
  const spec = parts.spec ?? { nodeName: 'node-1' };
  const status = parts.status ?? { phase: 'Running' };
  return lockingPod({ metadata: { ...metadata, ...parts.metadata }, spec, status }) as WaitingPod;
}

/**
 * Returns the kinds of problems that a lock with these holders has. `seconds` is the time since all Pods were created.
 */
function problems(holders: WaitingPod[], others: LockingPod[], seconds: number, more = {}) {
  const entries = holders.map((holder, index): [string, string] => [
    `holder.leasehold.dev/a-${index}`,
    formatPodEntry(holder, { name: 's', uid: 'u' }, undefined, CREATED),
  ]);
  const annotations = { ...Object.fromEntries(entries), ...more };
  const metadata = { name: 'database', namespace: 'shop', annotations };
  const records = holders.length > 0 ? [parseRecord({ metadata })] : [];
  const pods = new Map([...holders, ...others].map((one) => [one.uid, one]));
  const known = { all: () => pods.values(), get: (uid: string) => pods.get(uid) };
  const facts = { records, pods: known, hasAllPods: true, hasLocksOf: () => true };
  const now = Date.parse(CREATED) + seconds * 1_000;
  return diagnosePodLocks(facts, now).problems.map(({ problem }) => problem.kind);
}

function replica(revision: string, more: object = {}) {
  const ownerReferences = [{ kind: 'ReplicaSet', name: `web-${revision}` }];
  return { labels: { ...LABEL, 'pod-template-hash': revision }, ownerReferences, ...more };
}

function unready(containersReady: string) {
  const conditions = [
    { type: 'Ready', status: 'False', lastTransitionTime: CREATED },
    { type: 'ContainersReady', status: containersReady },
  ];
  return { phase: 'Running', conditions };
}

describe('the problems of a Pod lock', () => {
  const waiter = pod('waiter', { spec: GATED, status: {} });

  test('a long wait behind a running holder is no problem', () => {
    expect(problems([pod('holder')], [waiter], 86_400)).toEqual([]);
  });

  test.each([
    ['not-processed', 30, { spec: GATED }],
    ['holder-unschedulable', 30, { spec: { schedulingGates: [{ name: 'kueue' }] } }],
    [
      'holder-unschedulable',
      30,
      { spec: {}, status: { conditions: [{ type: 'PodScheduled', reason: 'Unschedulable' }] } },
    ],
    ['holder-not-ready', 300, { status: { phase: 'Pending' } }],
    ['holder-not-ready', 300, { metadata: { annotations: { 'leasehold.dev/until': 'ready' } } }],
    ['holder-not-stopping', 30, { metadata: { deletionTimestamp: CREATED } }],
    [
      'holder-node-lost',
      30,
      {
        metadata: { deletionTimestamp: CREATED },
        status: { conditions: [{ type: 'DisruptionTarget', reason: 'DeletionByTaintManager' }] },
      },
    ],
    ['holder-not-ready', 300, { status: { phase: 'Unknown' } }],
    [
      'holder-not-ready',
      300,
      {
        status: {
          ...unready('False'),
          containerStatuses: [{ name: 'main', state: { running: {} } }],
        },
      },
    ],
  ])('%s is reported after %d s for the holder %j', (kind, seconds, parts) => {
    const holder = pod('holder', parts);
    expect(problems([holder], [waiter], seconds - 1)).toEqual([]);
    expect(problems([holder], [waiter], seconds)).toEqual([kind]);
  });

  test('a lost node is reported at once', () => {
    expect(problems([pod('holder', { status: unready('True') })], [], 0)).toEqual([
      'holder-node-lost',
    ]);
  });

  test.each([
    [{}, {}, 29, []],
    [{}, {}, 30, ['lock-lost']],
    [{ 'leasehold.dev/until': 'ready' }, { startTime: CREATED }, 60, ['lock-lost']],
    [{ 'leasehold.dev/until': 'ready' }, { startTime: '2025-12-31T23:59:00Z' }, 60, []],
    [{ 'leasehold.dev/at-most': '10m' }, {}, 500, ['lock-lost']],
    [{ 'leasehold.dev/at-most': '10m' }, {}, 600, []],
    [{ 'leasehold.dev/at-most': '10m' }, { phase: 'Pending' }, 600, ['lock-lost']],
  ])(
    'an unready Pod without an entry, with %j and %j, has after %d s the problems %j',
    (options, status, seconds, kinds) => {
      const metadata = { annotations: { 'leasehold.dev/fence': '1', ...options } };
      expect(
        problems([], [pod('a', { metadata, status: { ...unready('False'), ...status } })], seconds),
      ).toEqual(kinds);
    },
  );

  test.each([
    [0, 3_900, ['lock-lost']],
    [0, 4_200, []],
    [1, 3_900, []],
  ])(
    'a Pod without an entry, with at-most 10m, a start after an hour and %d restarts, has after %d s the problems %j',
    (restartCount, seconds, kinds) => {
      const annotations = { 'leasehold.dev/fence': '1', 'leasehold.dev/at-most': '10m' };
      const state = { running: { startedAt: '2026-01-01T01:00:00Z' } };
      const status = {
        phase: 'Running',
        containerStatuses: [{ name: 'main', restartCount, state }],
      };
      expect(problems([], [pod('a', { metadata: { annotations }, status })], seconds)).toEqual(
        kinds,
      );
    },
  );

  test('a holder that is unready because of a container or a readiness gate has not lost its node', () => {
    const spec = { nodeName: 'node-1', readinessGates: [{ conditionType: 'load-balancer' }] };
    expect(problems([pod('holder', { status: unready('False') })], [waiter], 3_600)).toEqual([]);
    expect(problems([pod('holder', { spec, status: unready('True') })], [], 3_600)).toEqual([]);
  });

  test('a gated Pod that no operator has queued is reported', () => {
    expect(problems([], [waiter], 29)).toEqual([]);
    expect(problems([], [waiter], 30)).toEqual(['not-processed']);
  });

  test('a holder that has ended and that no operator has released is reported', () => {
    const containerStatuses = [{ state: { terminated: { finishedAt: CREATED } } }];
    const holder = pod('holder', { spec: {}, status: { phase: 'Succeeded', containerStatuses } });
    expect(problems([holder], [waiter], 29)).toEqual([]);
    expect(problems([holder], [waiter], 30)).toEqual(['not-processed']);
  });

  test('a process that waits for the lock of its own Pod is reported', () => {
    const entry = (uid: string) => ({
      'queue.leasehold.dev/b-1': `v=1 session=s uid=u ttl=15 mode=exclusive principal=pod:${uid} seen=1`,
    });
    expect(problems([pod('holder')], [], 0, entry('holder'))).toEqual(['waits-for-itself']);
    expect(problems([pod('holder')], [], 0, entry('other'))).toEqual([]);
  });

  test('a rolling update is a deadlock only if the old Pod holds the lock for life and is not terminating', () => {
    const next = pod('new', { metadata: replica('b'), spec: GATED });
    const behind = (metadata: object) => problems([pod('old', { metadata })], [next], 60);
    expect(behind(replica('a'))).toEqual(['rollout-deadlock']);
    expect(behind(replica('b'))).toEqual([]);
    expect(behind(replica('a', { deletionTimestamp: '2026-01-01T00:01:30Z' }))).toEqual([]);
    expect(behind(replica('a', { annotations: { 'leasehold.dev/at-most': '5m' } }))).toEqual([]);
  });

  test('a rolling update is no deadlock if the new Pod waits for the permit of an unrelated Pod', () => {
    const annotations = { 'leasehold.dev/permits': '2' };
    const next = pod('new', { metadata: replica('b', { annotations }), spec: GATED });
    const queue = {
      'queue.leasehold.dev/b-1': formatPodEntry(next, { name: 's', uid: 'u' }, 1n, CREATED),
    };
    const old = pod('old', { metadata: replica('a', { annotations }) });
    const beside = (metadata: object) =>
      problems([old, pod('other', { metadata })], [next], 60, queue);
    expect(beside({ annotations })).toEqual([]);
    expect(beside(replica('a', { annotations }))).toEqual(['rollout-deadlock']);
  });
});

describe('the options of a Pod lock', () => {
  const parse = (options: Record<string, string>) =>
    parseRequest(
      'shop',
      LABEL,
      Object.fromEntries(
        Object.entries(options).map(([key, value]) => [`leasehold.dev/${key}`, value]),
      ),
    );

  test.each([
    [{}, { namespace: 'shop', mode: 'exclusive', untilReady: false, atMostSeconds: undefined }],
    [{ permits: '3' }, { mode: 'permit', of: 3 }],
    [
      { mode: 'read', until: 'ready' },
      { mode: 'shared', untilReady: true },
    ],
    [
      { 'at-most': '596h', 'lock-namespace': 'backups' },
      { atMostSeconds: 2_145_600, namespace: 'backups' },
    ],
  ])('%j are accepted', (options, request) => {
    expect(parse(options)).toMatchObject(request);
  });

  test.each([
    { permits: '0' },
    { permits: '1.5' },
    { permits: '1000001' },
    { permits: '2', mode: 'read' },
    { mode: 'shared' },
    { until: '' },
    { 'at-most': '600' },
    { 'at-most': '597h' },
    { 'lock-namespace': '../other' },
  ])('%j are rejected', (options) => {
    expect(parse(options)).toHaveProperty('invalid');
  });
});

describe('the end of a Pod', () => {
  const exited = (exitCode: number, reason = 'Error') => ({
    terminated: { containerID: 'containerd://1', exitCode, reason },
  });
  const managedFields = [
    { fieldsV1: { 'f:status': { 'f:phase': {}, 'f:containerStatuses': {} } } },
  ];

  test.each([
    ['proven', 'all containers have exited', exited(0, 'Completed'), exited(1)],
    ['proven', 'the init container has failed', exited(1), { waiting: {} }],
    ['proven', 'the main container was never created', exited(0, 'Completed'), { waiting: {} }],
    [
      'unproven',
      'the kubelet has lost a container',
      exited(0, 'Completed'),
      exited(137, 'ContainerStatusUnknown'),
    ],
    ['unproven', 'an init container still runs', { running: {} }, exited(1)],
  ])('is %s if %s', (end, _, init, main) => {
    const spec = {
      nodeName: 'node-1',
      initContainers: [{ name: 'init' }],
      containers: [{ name: 'main' }],
    };
    const status = {
      phase: 'Failed',
      initContainerStatuses: [{ name: 'init', state: init }],
      containerStatuses: [{ name: 'main', state: main }],
    };
    expect(pod('job', { metadata: { managedFields }, spec, status }).end).toBe(end);
  });
});
