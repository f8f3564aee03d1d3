/** The chart's policies must not burden or block the objects that have nothing to do with leasehold. */
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { WorkloadKind } from '../../../../src/diagnosis/workloads/workload.ts';
import { ROLE_LABEL } from '../../../../src/protocol/lease.ts';
import { LOCK_LABEL } from '../../../../src/protocol/pod-lock/request.ts';
import { leasePath } from '../../../../harness/cluster/helpers.ts';
import { LEASE_POLICY } from '../../../../harness/cluster/policy-denials.ts';
import { chart } from '../../../../harness/helm/helm.ts';
import { ROOT } from '../../../../harness/util/root.ts';
import { eventually } from '../../../../harness/process/program.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster } from '../installed.ts';
import { ADMISSION, canMutate, warningsOf } from './admission.ts';
import { newWorkload, workloadsPath, type WorkloadOptions } from './manifests.ts';
import { PLAIN, namespaceForPods, untilRejected, type Texts } from './pods.ts';

interface Stored {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
  readonly spec: object;
}

let site: ChartCluster;
let namespace: string;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  namespace = await namespaceForPods(site.cluster);
  await upgrade(chart, '--install');
  const misspelt = newWorkload('Job', { labels: { 'leasehold.io/lock': 'database' } });
  await untilRejected(site.cluster, 'POST', workloadsPath('Job', namespace), misspelt);
});

afterAll(() => site[Symbol.asyncDispose]());

function upgrade(path: string, ...options: readonly string[]): Promise<string> {
  return site.helm(
    'upgrade',
    'leasehold',
    path,
    '-n',
    'leasehold',
    '--create-namespace',
    ...options,
  );
}

async function list(resource: string): Promise<Stored[]> {
  return (await site.cluster.expect<{ items: Stored[] }>('GET', `${ADMISSION}/${resource}`)).items;
}

test('the Jobs and Leases that a removed namespace has left behind can be deleted', async () => {
  const { cluster } = site;
  const gone = await namespaceForPods(cluster);
  const objects = [
    [workloadsPath('Job', gone), newWorkload('Job', { ...PLAIN, metadata: { name: 'left' } })],
    [leasePath(gone), { metadata: { name: 'left' } }],
    [leasePath(gone), { metadata: { name: 'session', labels: { [ROLE_LABEL]: 'session' } } }],
  ] as const;
  const paths: string[] = [];
  for (const [collection, object] of objects) {
    const { metadata } = await cluster.expect<Stored>('POST', collection, object);
    paths.push(`${collection}/${metadata.name}?propagationPolicy=Background`);
  }
  const terminating = await cluster.expect<object>('DELETE', `/api/v1/namespaces/${gone}`);
  await cluster.expect('PUT', `/api/v1/namespaces/${gone}/finalize`, { ...terminating, spec: {} });
  await eventually('admission to miss the namespace', async () => {
    const probe = { metadata: { name: 'probe' } };
    return (await cluster.request('POST', `${leasePath(gone)}?dryRun=All`, probe)).status === 404;
  });
  for (const path of paths) await cluster.expect('DELETE', path);
});

test('an upgrade to another version rewrites no policy that has not changed', async () => {
  const next = await mkdtemp(join(tmpdir(), 'leasehold-next-'));
  onTestFinished(() => rm(next, { recursive: true }));
  await cp(join(ROOT, chart), next, { recursive: true });
  const description = await readFile(join(next, 'Chart.yaml'), 'utf8');
  const bumped = description.replaceAll(/^(version|appVersion): .*/gm, '$1: 99.0.0');
  await writeFile(join(next, 'Chart.yaml'), bumped);
  const versions = async (): Promise<string[]> => {
    const policies = await list('validatingadmissionpolicies');
    if (canMutate) policies.push(...(await list('mutatingadmissionpolicies')));
    return policies.map(({ metadata }) => `${metadata.name} ${metadata.resourceVersion}`);
  };

  await upgrade(chart, '--set', 'guard.enabled=true');
  const before = await versions();
  expect(before).toContainEqual(expect.stringMatching(/^leasehold-guard-locks /));
  await upgrade(next, '--set', 'guard.enabled=true');
  const labels = await site.kubectl('get', 'deployments', '-n', 'leasehold', '--show-labels');
  expect(labels).toContain('app.kubernetes.io/version=99.0.0');
  expect(await versions()).toEqual(before);
});

// This rewrites the policies, so it comes last.
describe('the API server evaluates', () => {
  const MANIFEST = ['job-lock-request', 'pod-lock-manifest', 'workload-labels'];
  const OF_OTHER_PODS = ['pod-lock-manifest', 'pod-lock-name', 'workload-labels'];
  const HASH = { 'pod-template-hash': 'a' };

  async function evaluated(kind: WorkloadKind, options: WorkloadOptions): Promise<string[]> {
    const path = `${workloadsPath(kind, namespace)}?dryRun=All`;
    return warningsOf(await site.cluster.request('POST', path, newWorkload(kind, options))).sort();
  }

  // Makes each policy warn with its name, once for each binding that matches.
  beforeAll(async () => {
    await upgrade(chart, '--set', 'guard.enabled=false');
    const patch = (resource: string, name: string, spec: object): Promise<unknown> =>
      site.cluster.expect('PATCH', `${ADMISSION}/${resource}/${name}`, { spec });
    const [bindings, policies] = [
      'validatingadmissionpolicybindings',
      'validatingadmissionpolicies',
    ];
    const warn = (name: string, message: string): Promise<unknown> =>
      patch(policies, name, {
        matchConditions: null,
        validations: [{ expression: 'false', message }],
      });
    for (const { metadata } of await list(bindings)) {
      await patch(bindings, metadata.name, { validationActions: ['Warn'] });
    }
    for (const { metadata } of await list(policies)) {
      // This one would warn about the API server's own heartbeat, which fails the disposal of the cluster.
      if (LEASE_POLICY.test(metadata.name)) continue;
      await warn(metadata.name, metadata.name.replace('leasehold-', ''));
    }
    // The API server reloads policies one by one, in random order, so a reload can have the last change without an
    // earlier one. The reload after it has all changes.
    for (const message of ['first reload', 'workload-labels']) {
      await warn('leasehold-workload-labels', message);
      await eventually('a reload of the policies', async () =>
        (await evaluated('Pod', PLAIN)).includes(message),
      );
    }
  });

  test.for<[string, Texts, readonly string[]]>([
    ['of a Deployment', HASH, []],
    ['of a StatefulSet or DaemonSet', { 'controller-revision-hash': 'a' }, []],
    ['of a Job', { 'batch.kubernetes.io/controller-uid': 'a' }, []],
    ['of another controller', {}, OF_OTHER_PODS],
    ['with a lock', { [LOCK_LABEL]: 'a' }, [...MANIFEST, 'pod-lock-request'].sort()],
    [
      "with a lock and a Deployment's label",
      { ...HASH, [LOCK_LABEL]: 'a' },
      ['job-lock-request', 'pod-lock-manifest', 'pod-lock-request'],
    ],
    [
      "with the sidecar's label and a Deployment's",
      { ...HASH, 'leasehold.dev/sidecar': 'yes' },
      ['workload-labels'],
    ],
  ])('only the necessary policies for a Pod %s', async ([, labels, expected]) => {
    expect(await evaluated('Pod', { ...PLAIN, labels })).toEqual(expected);
  });

  test.for(['Job', 'ReplicaSet'] as const)(
    "the policies for manifests for a %s that has its Pods' labels",
    async (kind) => {
      // A Job inherits them by itself.
      const options = kind === 'Job' ? PLAIN : { ...PLAIN, metadata: { labels: HASH } };
      expect(await evaluated(kind, options)).toEqual(MANIFEST);
    },
  );
});
