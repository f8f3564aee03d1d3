import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Finding } from '../../../../src/admin/commands/doctor/finding.ts';
import type { WorkloadKind } from '../../../../src/diagnosis/workloads/workload.ts';
import { ACQUIRED_CONDITION, TIMEOUT_REASON } from '../../../../src/protocol/pod-lock/job.ts';
import { LOCK_LABEL, NOT_A_JOB, parseRequest } from '../../../../src/protocol/pod-lock/request.ts';
import { list, objectAt, text, type Json } from '../../../../src/util/lenient-json.ts';
import { podOf } from '../../../../harness/cluster/application.ts';
import { sharedCluster } from '../../../../harness/cluster/shared.ts';
import { isBefore, serverVersion } from '../../../../harness/cluster/version.ts';
import { chart } from '../../../../harness/helm/helm.ts';
import { Program, eventually } from '../../../../harness/process/program.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster, leasehold } from '../installed.ts';
import { argumentsAfter, failureOf, warningsOf } from './admission.ts';
import {
  KINDS,
  corrections,
  newWorkload,
  workloadsPath,
  type WorkloadOptions,
} from './manifests.ts';
import { INVALID_JOB_OPTIONS, VALID_JOB_OPTIONS, prefixed } from './options.ts';
import { PLAIN, namespaceForPods, rejection, type Texts } from './pods.ts';

const SCOPE = { scope: 'job' };
const NO_WAIT = { 'max-wait': '0s' };
const SKIP = { ...NO_WAIT, 'on-timeout': 'skip' };
const JOB_KINDS = ['Job', 'CronJob'] as const;
const OTHER_TEMPLATES = KINDS.filter((kind) => !/Job|Pod/.test(kind));
const SCHEDULED = {
  ...ownedBy('CronJob'),
  annotations: { 'batch.kubernetes.io/cronjob-scheduled-timestamp': 'now' },
};
const ACQUIRED = { type: ACQUIRED_CONDITION, status: 'True', reason: 'LockAcquired' };
const TIMED_OUT = { type: 'FailureTarget', status: 'True', reason: TIMEOUT_REASON };
const RESUMED = { type: 'Suspended', status: 'False', reason: 'JobResumed' };
const FOREIGN = { managedBy: 'example.com/other' };
/** Older API servers drop the field from a Job. */
const hasManagedBy = !isBefore(await serverVersion(await sharedCluster()), '1.32');

const TOO_PARALLEL = JOB_KINDS.flatMap((kind) => [
  manifest(kind, SCOPE, { jobSpec: { parallelism: 101 } }),
  manifest(kind, { ...SCOPE, permits: '3' }, { jobSpec: { parallelism: 2 } }),
]);
/** These exist before the chart is installed. The last one only needs `operator.jobLocks`. */
const EXISTING = [
  ...TOO_PARALLEL,
  ...OTHER_TEMPLATES.map((kind) => manifest(kind, SCOPE)),
  ...(hasManagedBy ? JOB_KINDS.map((kind) => manifest(kind, NO_WAIT, { jobSpec: FOREIGN })) : []),
  manifest('CronJob', { scope: 'Job' }),
  manifest('CronJob', SKIP),
];

let site: ChartCluster;
let namespace: string;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  namespace = await namespaceForPods(site.cluster);
  for (const one of EXISTING) await create(one);
  await upgrade('--install', '--set', 'operator.jobLocks=false');
  await eventually('the policy', () => rejectionOf(manifest('Job', SCOPE)));
  await eventually('the warnings', async () => {
    const path = `${workloadsPath('Job', namespace)}?dryRun=All`;
    return warningsOf(
      await site.cluster.request('POST', path, manifest('Job', { scop: 'job' })),
    )[0];
  });
});

afterAll(() => site[Symbol.asyncDispose]());

function upgrade(...options: readonly string[]): Promise<string> {
  return site.helm('upgrade', 'leasehold', chart, '-n', namespace, ...options);
}

function ownedBy(kind: string, { name = 'owner', uid = 'uid' }: Json = {}): object {
  return { ownerReferences: [{ apiVersion: 'batch/v1', kind, name, uid, controller: true }] };
}

function manifest(kind: WorkloadKind, options: Texts, more: WorkloadOptions = {}): Json {
  return newWorkload(kind, { annotations: prefixed(options), ...more });
}

function nameOf(object: Json): string {
  return text(objectAt(object, 'metadata').name);
}

function collectionOf({ kind }: Json): string {
  return workloadsPath(kind as WorkloadKind, namespace);
}

function pathOf(object: Json): string {
  return `${collectionOf(object)}/${nameOf(object)}`;
}

function create(object: Json): Promise<Json> {
  return site.cluster.expect('POST', collectionOf(object), object);
}

function rejectionOf(object: Json): Promise<string | undefined> {
  return rejection(site.cluster, 'POST', collectionOf(object), object);
}

async function doctor(): Promise<string[]> {
  const { output } = await leasehold(
    site.cluster.kubeconfigPath,
    'doctor',
    '-n',
    namespace,
    '-o',
    'json',
  );
  const { findings } = JSON.parse(output) as { findings: Finding[] };
  return findings
    .filter(({ check, level }) => check === 'workloads' && level !== 'good')
    .map(({ message, remedy = '' }) => `${message}: ${remedy}`);
}

describe('without operator.jobLocks', () => {
  test('the rejection of a mistake, the warning at an update and doctor have the same words', async () => {
    const findings = await doctor();
    for (const one of EXISTING) {
      const updated = await site.cluster.request('PATCH', pathOf(one), {
        metadata: { annotations: { a: 'b' } },
      });
      const warning = warningsOf(updated).join();
      expect(warning.replace('no Pod will start, because ', '')).toBe(await rejectionOf(one));
      expect(findings).toContain(`${text(one.kind)} ${nameOf(one)}: ${warning}`);
    }
  });

  test('an existing object with a mistake can be updated, suspended and deleted', async () => {
    const { cluster } = site;
    for (const one of EXISTING) {
      const path = pathOf(one);
      await cluster.expect('PATCH', path, { metadata: { finalizers: ['example.com/keep'] } });
      await cluster.expect('PATCH', `${path}/status`, { status: { conditions: [RESUMED] } });
      await cluster.expect('PATCH', path, {
        spec: text(one.kind).endsWith('Job') ? { suspend: true } : { minReadySeconds: 1 },
      });
      await cluster.expect('DELETE', `${path}?propagationPolicy=Background`);
      await cluster.expect('PATCH', path, { metadata: { finalizers: null } });
      expect((await cluster.request('GET', path)).status).toBe(404);
    }
  });

  test('existing CronJobs and Jobs can still create their Jobs and Pods', async () => {
    expect(await rejectionOf(manifest('Job', SKIP, { metadata: SCHEDULED }))).toBeUndefined();
    expect(await rejectionOf(manifest('Pod', SKIP, { metadata: ownedBy('Job') }))).toBeUndefined();
  });

  test.each(KINDS)('a %s that needs no Job lock is accepted', async (kind) => {
    const jobSpec = { parallelism: 101, ...FOREIGN };
    expect(await rejectionOf(manifest(kind, { permits: '3' }, { jobSpec }))).toBeUndefined();
    expect(await rejectionOf(manifest(kind, { scope: 'pod' }, { jobSpec }))).toBeUndefined();
    expect(await rejectionOf(manifest(kind, SCOPE, PLAIN))).toBeUndefined();
  });
});

describe('after the upgrade that the rejection names', () => {
  beforeAll(async () => {
    const job = manifest('Job', SCOPE);
    await upgrade(...argumentsAfter('leasehold with', (await rejectionOf(job)) ?? ''));
    await eventually('the policy', async () => (await rejectionOf(job)) === undefined);
  });
  describe('a manifest', manifestTests);
  describe('the operator', operatorTests);
});

function manifestTests(): void {
  const labels = { [LOCK_LABEL]: 'database' };
  const ofJobs = (annotations: Texts): Json[] => [
    ...JOB_KINDS.map((kind) => newWorkload(kind, { annotations })),
    newWorkload('Pod', { annotations, metadata: ownedBy('Job') }),
  ];

  test.each(VALID_JOB_OPTIONS)('with %j is accepted without a warning', async (annotations) => {
    expect(parseRequest(namespace, labels, annotations)).toHaveProperty('name');
    for (const one of ofJobs(annotations)) {
      const response = await site.cluster.request('POST', `${collectionOf(one)}?dryRun=All`, one);
      expect([response.status, ...warningsOf(response)]).toEqual([201]);
    }
  });

  test.each(INVALID_JOB_OPTIONS)(
    "with %j is rejected in the operator's words",
    async (annotations) => {
      for (const one of ofJobs(annotations)) {
        expect({ invalid: await rejectionOf(one) }).toStrictEqual(
          parseRequest(namespace, labels, annotations),
        );
      }
    },
  );

  test.each(['Pod', ...OTHER_TEMPLATES] as const)('of a %s is rejected', async (kind) => {
    for (const options of [SCOPE, NO_WAIT])
      expect(await rejectionOf(manifest(kind, options))).toBe(NOT_A_JOB.invalid);
  });

  test('satisfies the policy and doctor after each remedy', async () => {
    for (const one of TOO_PARALLEL) {
      const message = (await rejectionOf(one)) ?? '';
      expect(message).toContain("set 'parallelism: ");
      for (const corrected of corrections(one, message)) await create(corrected);
    }
    await create(manifest('Job', { ...NO_WAIT, permits: '3' }, { jobSpec: { parallelism: 101 } }));
    await create(manifest('Job', SCOPE, { jobSpec: FOREIGN }));
    await create(
      manifest('Job', NO_WAIT, { jobSpec: { managedBy: 'kubernetes.io/job-controller' } }),
    );
    expect(await doctor()).toEqual([]);
  });

  test('cannot get a mistake by an update', async () => {
    const update = async (one: Json, spec: object) =>
      rejection(site.cluster, 'PATCH', pathOf(await create(one)), { spec });
    const annotations = prefixed(SCOPE);
    expect(await update(manifest('Job', SCOPE), { parallelism: 101 })).toContain('at most 100');
    expect(
      await update(manifest('Deployment', {}), { template: { metadata: { annotations } } }),
    ).toBe(NOT_A_JOB.invalid);
    expect(
      await update(manifest('Deployment', SCOPE, PLAIN), { template: { metadata: { labels } } }),
    ).toBe(NOT_A_JOB.invalid);
  });
}

function operatorTests(): void {
  let credentials: { readonly token: string; readonly kubeconfig: string };

  /** Sends a dry run as the operator. Returns `accepted`, or the status and message of the error. */
  async function send(method: 'PATCH' | 'DELETE', path: string, sent: object): Promise<string> {
    const { token } = credentials;
    const { status, body } = await site.cluster.request<Json>(method, `${path}?dryRun=All`, sent, {
      token,
    });
    return status < 300 ? 'accepted' : `${status} ${text(body.message)}`;
  }
  const patch = (job: Json, status: object, metadata = {}) =>
    send('PATCH', `${pathOf(job)}/status`, { metadata, status });
  const remove = (job: Json, options = {}) =>
    send('DELETE', pathOf(job), { dryRun: ['All'], propagationPolicy: 'Background', ...options });
  const scheduled = (options: Texts = SKIP, more: WorkloadOptions = {}) =>
    create(manifest('Job', options, { metadata: SCHEDULED, ...more }));
  const setConditions = (job: Json, ...conditions: object[]) =>
    site.cluster.expect('PATCH', `${pathOf(job)}/status`, { status: { conditions } });

  beforeAll(async () => {
    credentials = await podOf(site.cluster, namespace, 'operator-0', 'leasehold-operator');
    const job = await scheduled({});
    await eventually('the policy', async () => (await remove(job)).includes('denied request'));
  });

  test('cannot change a Job without the label or without max-wait', async () => {
    for (const job of [
      await scheduled(SKIP, PLAIN),
      await scheduled(SCOPE),
      await scheduled({}, PLAIN),
    ]) {
      expect(await patch(job, { conditions: [TIMED_OUT] })).toContain('may change only a Job');
      expect(await remove(job)).toContain('may change only a Job');
    }
  });

  test('can only append one of its two conditions', async () => {
    const job = await scheduled();
    await setConditions(job, RESUMED);
    for (const one of [ACQUIRED, TIMED_OUT])
      expect(await patch(job, { conditions: [RESUMED, one] })).toBe('accepted');
    for (const conditions of [
      [],
      [ACQUIRED],
      [{ ...RESUMED, reason: 'Other' }, ACQUIRED],
      [RESUMED, ACQUIRED, TIMED_OUT],
      [RESUMED, { ...ACQUIRED, type: 'Other' }],
      [RESUMED, { ...ACQUIRED, status: 'False' }],
      [RESUMED, { ...TIMED_OUT, reason: 'DeadlineExceeded' }],
    ]) {
      expect(await patch(job, { conditions })).toContain('only append one condition');
    }
  });

  test('cannot change the metadata, spec or counters of a Job', async () => {
    const job = await scheduled();
    const conditions = [ACQUIRED];
    for (const metadata of [
      { labels: { a: 'b' } },
      { annotations: null },
      { ownerReferences: null },
      { finalizers: ['example.com/keep'] },
    ]) {
      expect(await patch(job, { conditions }, metadata)).toContain('in the metadata of a Job');
    }
    expect(await patch(job, { conditions, succeeded: 1 })).toContain('in the status of a Job');
    expect(await send('PATCH', pathOf(job), { spec: { suspend: true } })).toContain('cannot patch');
  });

  test('can delete only a scheduled run with on-timeout: skip, and cannot orphan its Pods', async () => {
    expect(await remove(await scheduled())).toBe('accepted');
    expect(await remove(await scheduled(), { propagationPolicy: 'Orphan' })).toContain(
      'only with propagationPolicy',
    );
    expect(await remove(await scheduled(NO_WAIT))).toContain('only a scheduled Job');
    const { annotations } = SCHEDULED;
    const manual = { ...annotations, 'cronjob.kubernetes.io/instantiate': 'manual' };
    for (const metadata of [
      { annotations },
      ownedBy('CronJob'),
      { ...SCHEDULED, annotations: manual },
    ]) {
      expect(await remove(await scheduled(SKIP, { metadata }))).toContain('only a scheduled Job');
    }
  });

  test('cannot time out a Job that has begun, and gets a conflict if it has lost that race', async () => {
    const job = await scheduled();
    await setConditions(job, ACQUIRED);
    expect(await patch(job, { conditions: [ACQUIRED, TIMED_OUT] })).toContain('has begun');
    expect(await remove(job)).toContain('has begun');
    const preconditions = { resourceVersion: objectAt(job, 'metadata').resourceVersion };
    expect(await patch(job, { conditions: [TIMED_OUT] }, preconditions)).toMatch(/^409/);
    expect(await remove(job, { preconditions })).toMatch(/^409/);
  });

  test("starts, fails and skips Jobs, and the Lease policy's command frees a Job's lock", async ({
    onTestFinished,
  }) => {
    const { cluster } = site;
    const args = JSON.parse(
      await site.kubectl(
        'get',
        'deployment',
        'leasehold-operator',
        '-n',
        namespace,
        '-o',
        'jsonpath={.spec.template.spec.containers[0].args}',
      ),
    ) as string[];
    const operator = Program.start(
      [...args.map((one) => one.replace('8080', '0')), `--election-namespace=${namespace}`],
      { KUBECONFIG: credentials.kubeconfig },
    );
    onTestFinished(async () => {
      await operator.end();
    });
    await operator.printed(/"event":"started"/);
    const submit = async (options: Texts) => {
      const job = await scheduled(options);
      await setConditions(job, RESUMED);
      const metadata = ownedBy('Job', objectAt(job, 'metadata'));
      return { job, pod: await create(manifest('Pod', options, { metadata })) };
    };
    const untilCondition = (job: Json, { type }: { type: string }) =>
      eventually(type, async () => {
        const { conditions } = objectAt(await cluster.expect('GET', pathOf(job)), 'status');
        return list(conditions).some((one) => one.type === type);
      });

    const holder = await submit({ ...SCOPE, 'max-wait': '1h' });
    await untilCondition(holder.job, ACQUIRED);
    const [failed, skipped] = [await submit(NO_WAIT), await submit(SKIP)];
    await untilCondition(failed.job, TIMED_OUT);
    await eventually(
      'the skip',
      async () => (await cluster.request('GET', pathOf(skipped.job))).status === 404,
    );

    for (const { pod } of [failed, skipped, holder]) await cluster.expect('DELETE', pathOf(pod));
    const next = await submit({ 'max-wait': '1h' });
    const message = await failureOf(site.kubectl('delete', 'lease', 'database', '-n', namespace));
    expect(message).toContain(`Job ${nameOf(holder.job)} holds this lock`);
    await site.kubectl(...argumentsAfter('release the lock: kubectl', message ?? ''));
    await untilCondition(next.job, ACQUIRED);
  });
}
