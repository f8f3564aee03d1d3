import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Finding } from '../../../../src/admin/commands/doctor/finding.ts';
import { remedyText } from '../../../../src/diagnosis/problem.ts';
import { mentionsLeasehold } from '../../../../src/diagnosis/workloads/keys.ts';
import { workloadProblems } from '../../../../src/diagnosis/workloads/problems.ts';
import {
  objectAtPath,
  parseWorkload,
  type WorkloadKind,
} from '../../../../src/diagnosis/workloads/workload.ts';
import { LOCK_GATE, LOCK_LABEL } from '../../../../src/protocol/pod-lock/request.ts';
import { text, type Json } from '../../../../src/util/lenient-json.ts';
import type { ApiResponse } from '../../../../harness/cluster/client.ts';
import { manifestsOf } from '../../../../harness/docs/manifests.ts';
import { chart, render } from '../../../../harness/helm/helm.ts';
import { LOCK_SERVERS } from '../../../../harness/helm/manifests.ts';
import { eventually } from '../../../../harness/process/program.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster, leasehold } from '../installed.ts';
import { ADMISSION, argumentsAfter, canMutate, warningsOf } from './admission.ts';
import { KINDS, corrections, newWorkload, workloadsPath } from './manifests.ts';
import { PLAIN, namespaceForPods, untilRejected } from './pods.ts';
import { CORRECT, CORRECTABLE, INVALID } from './workload-cases.ts';

const MISPLACED = { ...PLAIN, metadata: { name: 'backup', labels: { [LOCK_LABEL]: 'database' } } };
const MISSPELT_OPTION = { annotations: { 'leasehold.dev/permit': '2' } };

let site: ChartCluster;
/** Watched by a release that does not add the gate. */
let watched: string;
/** Has workloads with mistakes that are older than the release. */
let older: string;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  watched = await namespaceForPods(site.cluster);
  older = await namespaceForPods(site.cluster);
  await create(newWorkload('Job', MISPLACED), older);
  const values = `operator.namespaces={${watched}},operator.podLockPolicies.mutating=false`;
  await upgrade('--install', '--set', values);
  await firstWarning(newWorkload('Job', MISSPELT_OPTION), watched);
  await untilRejected(
    site.cluster,
    'POST',
    workloadsPath('Job', watched),
    newWorkload('Job', MISPLACED),
  );
});

afterAll(() => site[Symbol.asyncDispose]());

function upgrade(...options: readonly string[]): Promise<string> {
  return site.helm('upgrade', 'leasehold', chart, '-n', watched, ...options);
}

function dryRun(manifest: Json, namespace = watched): Promise<ApiResponse<Json>> {
  const path = workloadsPath(manifest.kind as WorkloadKind, namespace);
  return site.cluster.request('POST', `${path}?dryRun=All&fieldValidation=Strict`, manifest);
}

/** Returns the path of the new object. */
async function create(manifest: Json, namespace = watched): Promise<string> {
  const path = workloadsPath(manifest.kind as WorkloadKind, namespace);
  await site.cluster.expect('POST', path, manifest);
  return `${path}/${text(objectAtPath(manifest, 'metadata').name)}`;
}

function firstWarning(manifest: Json, namespace: string): Promise<string> {
  return eventually('a warning', async () => warningsOf(await dryRun(manifest, namespace))[0]);
}

async function untilNoWarning(manifest: Json, namespace: string): Promise<void> {
  await eventually(
    'no warning',
    async () => warningsOf(await dryRun(manifest, namespace)).length === 0,
  );
}

/** The warnings of a response, and the message of its rejection. */
function messagesOf(response: ApiResponse<Json>): string[] {
  const [, ...denial] = /denied request: (.*)/.exec(text(response.body.message)) ?? [];
  return [...denial, ...warningsOf(response)];
}

/**
 * Checks that the messages of a response equal the problems in TypeScript. Returns their kinds.
 *
 * @param rejected - the manifest, if the request must be rejected
 */
function agreedProblems(response: ApiResponse<Json>, rejected?: Json): string[] {
  const { status, body } = response;
  expect(status >= 300, text(body.message)).toBe(rejected !== undefined);
  const object = rejected ?? body;
  const workload = parseWorkload(object.kind as WorkloadKind, object);
  const admission = { isUnwatched: false, needsGate: true, lacksJobLocks: false };
  const problems =
    workload && mentionsLeasehold(workload) ? [...workloadProblems(workload, admission)] : [];
  const messages = problems.map(({ cause, remedy }) => `${cause}: ${remedyText(remedy, String)}`);
  expect(messagesOf(response).sort()).toEqual(messages.sort());
  return problems.map(({ kind }) => kind);
}

async function doctor(kubeconfig: string, ...scope: readonly string[]): Promise<Finding[]> {
  const { output } = await leasehold(kubeconfig, 'doctor', ...scope, '-o', 'json');
  const { findings } = JSON.parse(output) as { findings: Finding[] };
  return findings.filter(({ check }) => check === 'workloads');
}

describe('the policy and the diagnosis', () => {
  for (const { kind, options, expected, isRejected } of [...CORRECT, ...INVALID]) {
    test(`find ${expected.join() || 'nothing'} in a ${kind} with ${JSON.stringify(options)}`, async () => {
      const manifest = newWorkload(kind, options);
      expect(agreedProblems(await dryRun(manifest), isRejected && manifest)).toEqual(expected);
    });
  }

  for (const { kind, options, expected, isRejected } of CORRECTABLE) {
    test(`correct ${expected.join()} in a ${kind} with ${JSON.stringify(options)}`, async () => {
      const manifest = newWorkload(kind, options);
      const response = await dryRun(manifest);
      expect(agreedProblems(response, isRejected && manifest)).toEqual(expected);
      const alternatives = messagesOf(response).reduce(
        (manifests, warning) => manifests.flatMap((one) => corrections(one, warning)),
        [manifest],
      );
      for (const corrected of alternatives) {
        const workload = parseWorkload(kind, corrected);
        expect(workload?.labels).toHaveProperty([LOCK_LABEL]);
        // These cases leave the gate to the mutating policy.
        if (options.labels && options.gates?.length === 0) {
          Object.assign(workload?.spec ?? {}, { schedulingGates: [{ name: LOCK_GATE }] });
        }
        expect(agreedProblems(await dryRun(corrected))).toEqual([]);
      }
    });
  }

  test('find the deadlock in the update of a DaemonSet that has more nodes than holders', async () => {
    const manifest = newWorkload('DaemonSet');
    const path = await create(manifest);
    await site.cluster.expect('PATCH', `${path}/status`, { status: { desiredNumberScheduled: 2 } });
    const response = await site.cluster.request<Json>('PUT', path, manifest);
    expect(agreedProblems(response)).toEqual(['rollout-deadlock']);
    const [corrected] = corrections(manifest, warningsOf(response).join());
    expect(agreedProblems(await site.cluster.request('PUT', path, corrected))).toEqual([]);
    await site.cluster.expect('DELETE', path);
  });

  test('give a Deployment a correction that works with server-side apply', async () => {
    const manifest = newWorkload('Deployment', {
      metadata: { name: 'applied' },
      workloadSpec: { strategy: undefined },
    });
    const path = `${workloadsPath('Deployment', watched)}/applied`;
    const apply = (sent: Json, query = '') =>
      site.cluster.request<Json>('PATCH', `${path}?fieldManager=test${query}`, sent, {
        contentType: 'application/apply-patch+yaml',
      });
    const response = await apply(manifest);
    expect(agreedProblems(response)).toEqual(['rollout-deadlock']);
    for (const corrected of corrections(manifest, warningsOf(response).join())) {
      expect(agreedProblems(await apply(corrected, '&dryRun=All'))).toEqual([]);
    }
    await site.cluster.expect('DELETE', path);
  });

  test('find a mistake among 300 annotations, within the cost limit of CEL', async () => {
    const keys = Array.from({ length: 300 }, (_, index) => `example.com/annotation-${index}`);
    const annotations = Object.fromEntries(keys.map((key) => [key, 'x'.repeat(500)]));
    const misplaced = newWorkload('Job', { ...MISPLACED, annotations });
    expect(agreedProblems(await dryRun(misplaced), misplaced)).toEqual(['ineffective-key']);
    const misspelt = newWorkload('Job', {
      annotations: { ...annotations, ...MISSPELT_OPTION.annotations },
    });
    expect(agreedProblems(await dryRun(misspelt))).toEqual(['ineffective-key']);
  });

  test('find nothing in the examples and the chart', async () => {
    const all = [...manifestsOf('examples/pod-locks/*.yaml'), ...(await render(...LOCK_SERVERS))];
    const workloads = all.filter(({ kind }) => /^(Deployment|Job|CronJob)$/.test(kind));
    expect(workloads.length).toBeGreaterThan(5);
    for (const one of workloads) {
      const metadata = { ...one.metadata, name: 'example', namespace: watched };
      expect(agreedProblems(await dryRun({ ...one, metadata }))).toEqual([]);
    }
  });
});

describe('doctor', () => {
  test('repeats the warning for each kind, and is good after the corrections', async () => {
    const manifests = KINDS.map((kind) =>
      newWorkload(kind, { ...MISSPELT_OPTION, metadata: { name: 'typo' } }),
    );
    const warnings = await Promise.all(manifests.map((one) => firstWarning(one, watched)));
    const paths = await Promise.all(manifests.map((one) => create(one)));
    const all = await doctor(site.cluster.kubeconfigPath, '-A');
    const findings = all.filter(({ data }) => data?.namespace !== older);
    expect(findings.map(({ message, remedy = '' }) => `${message}: ${remedy}`)).toEqual(
      KINDS.map((kind, index) => `namespace ${watched}: ${kind} typo: ${warnings[index] ?? ''}`),
    );

    for (const path of paths)
      await site.cluster.expect('DELETE', `${path}?propagationPolicy=Background`);
    const corrected = manifests.flatMap((one, index) => corrections(one, warnings[index] ?? ''));
    for (const one of corrected) await create(one);
    expect(await doctor(site.cluster.kubeconfigPath, '-n', watched)).toMatchObject([
      { level: 'good' },
    ]);
  });

  test('reports a missing gate, and skips a Pod that has finished', async () => {
    await create(newWorkload('CronJob', { gates: [] }));
    const pod = await create(newWorkload('Pod', MISSPELT_OPTION));
    await site.cluster.expect('PATCH', `${pod}/status`, { status: { phase: 'Succeeded' } });
    expect(await doctor(site.cluster.kubeconfigPath, '-n', watched)).toMatchObject([
      { level: 'bad', data: { kind: 'missing-gate' } },
    ]);
  });

  test('checks what it may list, and names the rest', async () => {
    await create(newWorkload('Job', { gates: [] }), older);
    const rule = { apiGroups: ['batch', 'apps'], resources: ['*'], verbs: ['list'] };
    await site.cluster.grant(older, { kind: 'User', name: 'jane' }, [rule]);
    const findings = await doctor(await site.userKubeconfig('jane'), '-n', older);
    expect(findings.map(({ level, message }) => `${level} ${message}`)).toEqual([
      'bad Job backup: leasehold.dev/lock in metadata.labels has no effect',
      expect.stringMatching(/^info pods, replicationcontrollers were not checked/),
      expect.stringMatching(/^info admission policies cannot be listed.* gates$/),
    ]);
  });
});

describe('outside operator.namespaces', () => {
  test('each kind with the label gets a warning, until the namespace is marked as watched', async () => {
    const namespace = await namespaceForPods(site.cluster);
    const warning = await firstWarning(newWorkload('Pod'), namespace);
    for (const kind of KINDS) {
      const response = await dryRun(newWorkload(kind, { gates: [] }), namespace);
      expect(warningsOf(response)).toEqual([warning]);
      expect(response.status).toBe(kind === 'Pod' ? 422 : 201);
      expect(warningsOf(await dryRun(newWorkload(kind, PLAIN), namespace))).toEqual([]);
    }
    await site.kubectl(...argumentsAfter('kubectl', warning));
    await untilNoWarning(newWorkload('Pod'), namespace);
  });

  test('a misplaced label is rejected too', async () => {
    const response = await dryRun(newWorkload('Job', MISPLACED), older);
    expect(response.body.message).toContain('leasehold.dev/lock in metadata.labels has no effect');
  });

  test("the upgrade in the warning ends it, and doctor's finding", async () => {
    const namespace = await namespaceForPods(site.cluster);
    const options = canMutate ? { gates: [] } : {};
    const warning = await firstWarning(newWorkload('CronJob', options), namespace);
    await create(newWorkload('CronJob', options), namespace);
    const check = () => doctor(site.cluster.kubeconfigPath, '-n', namespace);
    expect(await check()).toMatchObject([{ data: { kind: 'unwatched-namespace' } }]);

    const mutating = `operator.podLockPolicies.mutating=${String(canMutate)}`;
    await upgrade(...argumentsAfter('upgrade it with', warning), '--set', mutating);
    await firstWarning(newWorkload('Job', MISSPELT_OPTION), namespace);
    await untilNoWarning(newWorkload('CronJob', options), namespace);
    expect(await check()).toMatchObject([{ level: 'good' }]);
  });
});

// This breaks the policies, so it comes last.
test('if every expression of the policies fails, workloads without a lock are still admitted', async () => {
  const failing = "dyn(request).missing == 'a'";
  for (const type of canMutate ? ['validating', 'mutating'] : ['validating']) {
    const path = `${ADMISSION}/${type}admissionpolicies`;
    const { items } = await site.cluster.expect<{ items: { metadata: { name: string } }[] }>(
      'GET',
      path,
    );
    const names = items.map(({ metadata }) => metadata.name);
    const last = names.filter((name) => /-pod-lock-(request|gate)/.test(name));
    for (const name of [...names.filter((one) => !last.includes(one)), ...last]) {
      // Only CEL can select a user. That condition compares two strings, and cannot fail.
      const spec = name.includes('-operator')
        ? { validations: [{ expression: failing }] }
        : { matchConditions: [{ name: 'fails', expression: failing }] };
      await site.cluster.expect('PATCH', `${path}/${name}`, { spec });
    }
    // The last one fails closed, which shows that the API server has received the changes.
    await eventually('the broken policies', async () =>
      text((await dryRun(newWorkload('Pod'))).body.message).includes(`'${last.join()}'`),
    );
  }
  for (const namespace of [watched, await namespaceForPods(site.cluster)]) {
    for (const kind of KINDS) {
      const path = await create(newWorkload(kind, PLAIN), namespace);
      const updated = await site.cluster.request('PATCH', path, {
        metadata: { labels: { a: 'b' } },
      });
      expect([updated.status, ...warningsOf(updated)]).toEqual([200]);
      await site.cluster.expect('DELETE', path);
    }
  }
});
