// The cases of workloads.test.ts check which new workloads are rejected, and that the messages correct them.
import { beforeAll, describe, expect, test } from 'vitest';
import type { WorkloadKind } from '../../../../src/diagnosis/workloads/workload.ts';
import type { Json } from '../../../../src/util/lenient-json.ts';
import { chart } from '../../../../harness/helm/helm.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster } from '../installed.ts';
import { canMutate, warningsOf } from './admission.ts';
import { KINDS, newWorkload, workloadsPath, type WorkloadOptions } from './manifests.ts';
import { prefixed } from './options.ts';
import { PLAIN, fateOfLabelledPod, namespaceForPods, rejection, untilRejected } from './pods.ts';

const TEMPLATES = KINDS.filter((kind) => kind !== 'Pod');
const LOCK = prefixed({ lock: 'database' });
const MISTAKES = { ...PLAIN, annotations: LOCK, labels: prefixed({ sidecar: 'yes' }) };

let site: ChartCluster;
let namespace: string;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  namespace = await namespaceForPods(site.cluster);
  for (const kind of TEMPLATES) await create(kind, 'older', MISTAKES);
  await site.helm('install', 'leasehold', chart);
  const path = workloadsPath('Job', namespace);
  await untilRejected(site.cluster, 'POST', path, newWorkload('Job', MISTAKES));
  return () => site[Symbol.asyncDispose]();
});

async function create(kind: WorkloadKind, name: string, options: WorkloadOptions): Promise<void> {
  const manifest = newWorkload(kind, { ...options, metadata: { name, ...options.metadata } });
  await site.cluster.expect('POST', workloadsPath(kind, namespace), manifest);
}

function rejectionOf(kind: WorkloadKind, name: string, patch: Json): Promise<string | undefined> {
  return rejection(site.cluster, 'PATCH', `${workloadsPath(kind, namespace)}/${name}`, patch);
}

test('after an install without values, a labelled Pod does not run without its lock', async () => {
  await expect
    .poll(() => fateOfLabelledPod(site.cluster, namespace))
    .toBe(canMutate ? 'gated' : 'rejected');
});

describe.each(TEMPLATES)('an update of a %s', (kind) => {
  test('may keep an older mistake, and gets a warning', async () => {
    const path = `${workloadsPath(kind, namespace)}/older?dryRun=All`;
    const update = () => site.cluster.request('PATCH', path, { metadata: { labels: { a: 'b' } } });
    await expect.poll(async () => warningsOf(await update()).join()).toContain('has no effect');
    expect((await update()).status).toBe(200);
  });

  test('may not add a mistake', async () => {
    await create(kind, 'plain', PLAIN);
    for (const name of ['plain', 'older']) {
      const label = (labels: object) => rejectionOf(kind, name, { metadata: { labels } });
      expect(await label(LOCK)).toContain('leasehold.dev/lock in metadata.labels has no effect');
      expect(await label(prefixed({ sidecar: 'on' }))).toContain('unknown value "on"');
    }
  });
});

test('an update may not remove the label from the template, and leave it on the workload', async () => {
  await create('Deployment', 'both', { metadata: { labels: LOCK } });
  const metadata = { labels: { 'leasehold.dev/lock': null } };
  const spec = { template: { metadata, spec: { schedulingGates: null } } };
  expect(await rejectionOf('Deployment', 'both', { spec })).toContain('has no effect');
  expect(await rejectionOf('Deployment', 'both', { metadata, spec })).toBeUndefined();
});

test('a CronJob with an older mistake can still create its Jobs', async () => {
  const owner = { apiVersion: 'batch/v1', kind: 'CronJob', name: 'a', uid: 'a', controller: true };
  const job = newWorkload('Job', { ...MISTAKES, metadata: { ownerReferences: [owner] } });
  const path = workloadsPath('Job', namespace);
  expect(await rejection(site.cluster, 'POST', path, job)).toBeUndefined();
});
