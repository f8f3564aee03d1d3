import type {
  WorkloadKind,
  WorkloadProblem,
} from '../../../../src/diagnosis/workloads/workload.ts';
import { KINDS, type WorkloadOptions } from './manifests.ts';
import { INVALID_OPTIONS, VALID_OPTIONS, prefixed } from './options.ts';
import { CONTAINER, OTHER_GATE, PLAIN, type Texts } from './pods.ts';

interface Case {
  readonly kind: WorkloadKind;
  readonly options: WorkloadOptions;
  readonly expected: readonly WorkloadProblem['kind'][];
  /** Whether the Pods would run without what they ask for. */
  readonly isRejected?: true;
}

const TEMPLATES = KINDS.filter((kind) => kind !== 'Pod');
const LOCK = prefixed({ lock: 'database' });
const PERMITS = prefixed({ permits: '2' });
const READY = { annotations: prefixed({ until: 'ready' }) };
const NO_WAIT = { 'max-wait': '0s' };
const PROBE = { tcpSocket: { port: 80 } };
const INIT = { ...CONTAINER, name: 'init' };
const SIDECAR = { ...INIT, restartPolicy: 'Always' };
const MISSPELT_LABELS = [
  ...['locks', 'Lock', 'lokc', 'lok', 'look', 'pod-lock'].map((name) => `leasehold.dev/${name}`),
  ...['leasehold', 'leashold.dev', 'laesehold.dev', 'lease-hold.dev'].map(
    (domain) => `${domain}/lock`,
  ),
  ...['leasehold.dev.lock', 'leasehold-lock'],
  ...['leasehold.io/lock', 'leasehold.io/locks', 'leasehold.com/lock', 'leashold.app/Lock'],
];
/** These may belong to somebody else. */
const OTHER_DOMAINS = ['leasehold.com/block', 'leasehold.io/stock'];
const MISSPELT_OPTIONS: Texts[] = [
  prefixed({ permit: '2' }),
  prefixed({ atMost: '1h' }),
  prefixed({ at_most: '1h' }),
  prefixed({ scpoe: 'job' }),
  prefixed({ maxWait: '1m' }),
  prefixed({ 'max-wait': '0s', onTimeout: 'skip' }),
  prefixed({ untill: 'end' }),
  { 'leasehold.io/mode': 'read' },
];

function cases(
  kinds: readonly WorkloadKind[],
  expected: Case['expected'],
  all: readonly WorkloadOptions[],
): Case[] {
  return kinds.flatMap((kind) => all.map((options) => ({ kind, options, expected })));
}

function rejected(...all: Parameters<typeof cases>): Case[] {
  return cases(...all).map((one) => ({ ...one, isRejected: true }));
}

function rolling(
  replicas: number,
  rollingUpdate: object = {},
  options: Texts = {},
): WorkloadOptions {
  return {
    annotations: prefixed(options),
    workloadSpec: { replicas, strategy: { rollingUpdate } },
  };
}

function replacing(options: Texts, terminationGracePeriodSeconds?: number): WorkloadOptions {
  return {
    annotations: prefixed(options),
    spec: { terminationGracePeriodSeconds },
    workloadSpec: { concurrencyPolicy: 'Replace' },
  };
}

function ownedBy(apiVersion: string, kind: string): WorkloadOptions {
  const ownerReferences = [{ apiVersion, kind, name: 'a', uid: 'a', controller: true }];
  return { annotations: prefixed({ permit: '2' }), metadata: { ownerReferences } };
}

/** Manifests that must cause no warning. */
export const CORRECT = [
  ...cases(
    ['CronJob'],
    [],
    [
      replacing({}),
      replacing(NO_WAIT, 20),
      replacing({ 'max-wait': '10s' }),
      replacing({ 'max-wait': '1h' }, 3_620),
      replacing({ ...NO_WAIT, mode: 'read' }),
      replacing({ ...NO_WAIT, permits: '2' }),
      { ...replacing({ ...NO_WAIT, until: 'ready' }), spec: { initContainers: [INIT] } },
      { ...replacing(NO_WAIT), workloadSpec: { concurrencyPolicy: 'Forbid' } },
    ],
  ),
  ...cases(
    KINDS,
    [],
    [
      {},
      PLAIN,
      { gates: [OTHER_GATE, 'leasehold.dev/lock'], annotations: prefixed({ fence: '7' }) },
      {
        gates: [],
        labels: prefixed({ sidecar: 'true', leader: 'a', server: 'a' }),
        annotations: prefixed({
          'sidecar-port': '1',
          'sidecar-metrics-port': '2',
          'sidecar-injected-by': 'a/b',
        }),
      },
      {
        gates: [],
        labels: { lock: 'a', 'example.com/lock': 'a', 'leasehold.example.com/mode': 'a' },
      },
    ],
  ),
  ...cases(
    TEMPLATES,
    [],
    [{ annotations: PERMITS, metadata: { labels: LOCK, annotations: PERMITS } }],
  ),
  ...cases(
    ['Job'],
    [],
    [
      ...VALID_OPTIONS.filter((one) => !('leasehold.dev/unknown' in one)).map((annotations) => ({
        annotations,
        spec: { containers: [{ ...CONTAINER, readinessProbe: PROBE }] },
      })),
      { annotations: prefixed({ until: 'exited:main' }) },
      { ...PLAIN, spec: { nodeName: 'a' } },
      ownedBy('batch/v1', 'CronJob'),
    ],
  ),
  ...cases(
    ['Pod'],
    [],
    [
      { ...READY, spec: { containers: [{ ...CONTAINER, startupProbe: PROBE }] } },
      {
        ...READY,
        spec: {
          containers: [{ ...CONTAINER, lifecycle: { postStart: { exec: { command: ['a'] } } } }],
        },
      },
      { ...READY, spec: { initContainers: [INIT] } },
      { ...READY, spec: { initContainers: [{ ...SIDECAR, readinessProbe: PROBE }] } },
      { ...READY, spec: { readinessGates: [{ conditionType: 'example.com/ready' }] } },
      ownedBy('apps/v1', 'ReplicaSet'),
    ],
  ),
  ...cases(
    ['Deployment'],
    [],
    [
      rolling(0),
      rolling(1, { maxUnavailable: 1 }),
      rolling(1, { maxSurge: 0 }),
      rolling(1, {}, { permits: '2' }),
      rolling(4, {}, { permits: '4' }),
      rolling(3, {}, { mode: 'read' }),
      rolling(3, {}, { 'at-most': '1m' }),
      { ...rolling(3), ...READY, spec: { initContainers: [INIT] } },
      { ...rolling(3), ...PLAIN },
    ],
  ),
  ...cases(['StatefulSet'], [], [{ annotations: PERMITS, workloadSpec: { replicas: 2 } }]),
];

/** Mistakes whose messages say exactly how to edit the manifest. */
export const CORRECTABLE = [
  ...rejected(
    KINDS,
    ['ineffective-key'],
    [
      { ...PLAIN, annotations: LOCK },
      { gates: [], labels: prefixed({ locks: 'database' }), annotations: PERMITS },
    ],
  ),
  ...rejected(
    TEMPLATES,
    ['ineffective-key'],
    [
      { ...PLAIN, metadata: { labels: LOCK } },
      { labels: {}, metadata: { annotations: LOCK } },
    ],
  ),
  ...rejected(
    ['CronJob'],
    ['ineffective-key'],
    [
      { ...PLAIN, jobMetadata: { labels: LOCK } },
      ...MISSPELT_LABELS.map((key) => ({ labels: { [key]: 'database' } })),
    ],
  ),
  ...rejected(
    ['Job'],
    ['ineffective-key', 'ineffective-key', 'ineffective-key'],
    [{ labels: {}, metadata: { labels: { ...LOCK, ...PERMITS, ...prefixed({ until: 'end' }) } } }],
  ),
  ...cases(KINDS, ['ineffective-key'], [{ labels: { ...LOCK, ...PERMITS } }]),
  ...cases(
    TEMPLATES,
    ['ineffective-key'],
    [
      { metadata: { annotations: PERMITS } },
      { metadata: { labels: prefixed({ lock: 'another' }) } },
    ],
  ),
  ...cases(
    ['CronJob'],
    ['ineffective-key'],
    [
      { jobMetadata: { annotations: PERMITS } },
      { jobMetadata: { annotations: prefixed({ scope: 'job' }) } },
      { annotations: prefixed({ lockNamespace: 'backups' }) },
      ...OTHER_DOMAINS.map((key) => ({ labels: { [key]: 'database' } })),
      ...MISSPELT_OPTIONS.map((annotations) => ({ annotations })),
    ],
  ),
  ...cases(['Pod'], ['ineffective-key'], [ownedBy('argoproj.io/v1alpha1', 'Workflow')]),
  ...cases(KINDS, ['unknown-key'], [{ annotations: prefixed({ timeout: '1m' }) }]),
  ...cases(KINDS, ['missing-label'], [{ ...PLAIN, annotations: PERMITS }]),
  ...cases(TEMPLATES, ['missing-label'], [{ labels: {} }]),
  ...cases(TEMPLATES, ['missing-gate'], [{ gates: [] }]),
  ...cases(KINDS, ['misspelt-gate'], [{ gates: ['leasehold.dev/lock', 'leasehold.io/lock'] }]),
  ...cases(['Job'], ['misspelt-gate'], [{ gates: ['leasehold.dev/database'] }]),
  ...cases(
    ['CronJob'],
    ['replace-timeout'],
    [
      replacing({ ...NO_WAIT, scope: 'job', 'on-timeout': 'skip' }),
      replacing({ ...NO_WAIT, permits: '1' }, 21),
      replacing({ 'max-wait': '1h' }, 3_621),
    ],
  ),
  ...cases(TEMPLATES, ['node-name'], [{ spec: { nodeName: 'a' } }]),
  ...cases(
    KINDS,
    ['ready-without-probe'],
    [READY, { ...READY, spec: { initContainers: [SIDECAR] } }],
  ),
  ...cases(
    ['Deployment'],
    ['rollout-deadlock'],
    [
      rolling(1),
      rolling(4),
      rolling(2, { maxSurge: 0, maxUnavailable: 1 }),
      rolling(3, {}, { permits: '3' }),
      rolling(4, {}, { permits: '3', until: 'end' }),
      rolling(200, {}, { mode: 'read' }),
    ],
  ),
  ...cases(
    ['StatefulSet'],
    ['rollout-deadlock'],
    [
      { workloadSpec: { replicas: 2 } },
      { annotations: PERMITS, workloadSpec: { replicas: 3, podManagementPolicy: 'Parallel' } },
    ],
  ),
  ...cases(
    ['DaemonSet'],
    ['rollout-deadlock'],
    [{ workloadSpec: { updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } } }],
  ),
];

/** Their messages describe the valid values, which {@link CORRECT} has. */
export const INVALID = [
  ...rejected(KINDS, ['unknown-value'], [{ ...PLAIN, labels: prefixed({ sidecar: 'enabled' }) }]),
  ...rejected(
    TEMPLATES,
    ['unknown-value'],
    [{ ...PLAIN, metadata: { labels: prefixed({ sidecar: 'no' }) } }],
  ),
  ...cases(
    TEMPLATES,
    ['invalid-request'],
    [{ labels: prefixed({ lock: '' }) }, { annotations: prefixed({ 'at-most': '1d' }) }],
  ),
  ...cases(
    ['Deployment'],
    ['invalid-request'],
    INVALID_OPTIONS.map((annotations) => ({ ...rolling(1), annotations })),
  ),
];
