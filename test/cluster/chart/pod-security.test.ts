import { globSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { manifestsIn, manifestsOf } from '../../../harness/docs/manifests.ts';
import { render, template } from '../../../harness/helm/helm.ts';
import type { Manifest } from '../../../harness/helm/manifests.ts';
import { eventually } from '../../../harness/process/program.ts';
import {
  objectAtPath,
  templatePath,
  WORKLOAD_KINDS,
  type WorkloadKind,
} from '../../../src/diagnosis/workloads/workload.ts';
import { list, type Json } from '../../../src/util/lenient-json.ts';
import { useTools } from './fixture.ts';
import { namespaceForPods } from './pod-locks/pods.ts';

const HOOK = 'examples/pod-locks/migration-hook';
const FILES = globSync('examples/**/*.yaml', { exclude: [`${HOOK}/**`, '**/node_modules'] });
const PAGES = globSync(['README.md', 'docs/{guides,operations}/*.md', 'examples/*/README.md']);

let cluster: ClusterAccess;
let restricted: string;

useTools();

beforeAll(async () => {
  cluster = await sharedCluster();
  restricted = await namespaceForPods(cluster);
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await cluster.expect('PATCH', `/api/v1/namespaces/${restricted}`, { metadata: { labels } });
  const plain = { containers: [{ name: 'main', image: 'main' }] };
  await eventually('Pod Security to apply', async () =>
    (await rejection(plain, restricted)).includes('violates PodSecurity'),
  );
  return () => cluster.deleteNamespace(restricted);
});

test.each(
  [
    ...FILES.map((file) => [file, podSpecs(manifestsOf(file))] as const),
    ...PAGES.map((page) => [page, podSpecs(manifestsIn(page))] as const),
  ].filter(([, specs]) => specs.length > 0),
)('the Pods of %s pass the Pod Security level restricted', (_, specs) => expectRestricted(specs));

test('the Pods of the migration hook pass the Pod Security level restricted', async () => {
  await expectRestricted(podSpecs(await template('shop', HOOK, [])));
});

test("a quota on limits.cpu accepts the chart's Pods only with the value of the installation page", async () => {
  const namespace = await namespaceForPods(cluster);
  const hard = { 'limits.cpu': '4' };
  const path = `/api/v1/namespaces/${namespace}/resourcequotas`;
  await cluster.expect('POST', path, { metadata: { name: 'cpu' }, spec: { hard } });
  // The test cluster has no quota controller, and a quota without a status is not enforced.
  const status = { hard, used: { 'limits.cpu': '0' } };
  await cluster.expect('PATCH', `${path}/cpu/status`, { status });
  const rejections = async (...options: string[]): Promise<string[]> =>
    Promise.all(podSpecs(await render(...options)).map((spec) => rejection(spec, namespace)));
  await expect.poll(async () => (await rejections()).join()).toContain('must specify limits.cpu');
  expect(await rejections('--set', 'operator.resources.limits.cpu=1')).toEqual(['', '']);
  await cluster.deleteNamespace(namespace);
});

async function expectRestricted(specs: readonly Json[]): Promise<void> {
  expect(specs).not.toEqual([]);
  for (const spec of specs) expect(await rejection(spec, restricted)).toBe('');
}

/** Leaves out fragments, which have no image. */
function podSpecs(manifests: readonly (Manifest | null)[]): Json[] {
  return list(manifests)
    .filter(({ kind }) => String(kind) in WORKLOAD_KINDS)
    .map((one) => objectAtPath(one, `${templatePath(one.kind as WorkloadKind)}spec`))
    .filter(({ containers }) => list(containers).some(({ image }) => image !== undefined));
}

/** Creates the Pod as a dry run. Returns the message of the rejection, or an empty string. */
async function rejection(spec: Json, namespace: string): Promise<string> {
  const { body } = await cluster.request<{ message?: string }>(
    'POST',
    `/api/v1/namespaces/${namespace}/pods?dryRun=All&fieldValidation=Strict`,
    {
      metadata: { name: 'pod' },
      spec: { ...spec, serviceAccountName: 'default', priorityClassName: undefined },
    },
  );
  return body.message ?? '';
}
