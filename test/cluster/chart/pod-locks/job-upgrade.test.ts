import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { objectAt, type Json } from '../../../../src/util/lenient-json.ts';
import { chart } from '../../../../harness/helm/helm.ts';
import { Program, eventually } from '../../../../harness/process/program.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster } from '../installed.ts';
import { argumentsAfter, failureOf } from './admission.ts';
import { newWorkload, workloadsPath } from './manifests.ts';
import { prefixed } from './options.ts';
import { gatesOf, namespaceForPods, newPod, podsPath, type Texts } from './pods.ts';

const WITHOUT_JOB_LOCKS = ['--set', 'operator.jobLocks=false'];

let site: ChartCluster;
let namespace: string;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  namespace = await namespaceForPods(site.cluster);
});

beforeEach(async () => {
  await site.cluster.expect('DELETE', podsPath(namespace));
  await upgrade('--install', '--reset-values');
});

afterAll(() => site[Symbol.asyncDispose]());

function upgrade(...options: readonly string[]): Promise<string> {
  return site.helm('upgrade', 'leasehold', chart, '-n', namespace, ...options);
}

async function refusal(...options: readonly string[]): Promise<string> {
  return (await failureOf(upgrade(...options))) ?? '';
}

/** Creates a Job, and its Pod with the same name. */
async function submit(name: string, options: Texts): Promise<void> {
  const annotations = prefixed(options);
  const manifest = newWorkload('Job', { annotations, metadata: { name } });
  const job = await eventually('the policy that admits the Job', async () => {
    const { status, body } = await site.cluster.request<Json>(
      'POST',
      workloadsPath('Job', namespace),
      manifest,
    );
    return status === 201 ? body : undefined;
  });
  const { uid } = objectAt(job, 'metadata');
  const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'Job', name, uid, controller: true }];
  await site.cluster.expect(
    'POST',
    podsPath(namespace),
    newPod({ annotations, metadata: { name, ownerReferences } }),
  );
}

test('an upgrade without Job locks is refused while a Job waits, and passes with the flags or the command of the message', async () => {
  await submit('waiter', { 'max-wait': '1h' });
  const message = await refusal(...WITHOUT_JOB_LOCKS);
  expect(message).toContain(
    `turns Job locks off, but Jobs still use them, such as ${namespace}/waiter (1 in all)`,
  );
  const notes = await upgrade(...WITHOUT_JOB_LOCKS, ...argumentsAfter('or add:', message));
  expect(notes).toContain('Job locks are on');
  expect(notes).not.toContain('WARNING');

  await site.kubectl(...argumentsAfter('first run: kubectl', message));
  expect(await upgrade(...WITHOUT_JOB_LOCKS)).toContain('Job locks are off');
});

test('the flags that keep Pod locks also keep Job locks', async () => {
  await submit('both', { scope: 'job' });
  const off = ['--set', 'operator.podLocks=false,operator.jobLocks=false'];
  const message = await refusal(...off);
  expect(message).toContain('turns Pod locks off');
  expect(await upgrade(...off, ...argumentsAfter('or add:', message))).toContain(
    'Job locks are on',
  );
});

test('once the Jobs with these annotations have finished, the upgrade only warns, and its rollback undoes it', async () => {
  await submit('plain', { scope: 'pod' });
  await submit('finished', { 'max-wait': '1h' });
  await site.cluster.expect('PATCH', `${podsPath(namespace, 'finished')}/status`, {
    status: { phase: 'Succeeded' },
  });
  const notes = await upgrade(...WITHOUT_JOB_LOCKS);
  expect(notes).toContain('WARNING: This upgrade turns Job locks off');
  await site.helm('rollback', ...argumentsAfter('helm rollback', notes));
  expect(await site.kubectl('get', 'deployments', '-A', '-o', 'yaml')).toContain('--job-locks');
});

// This leaves a held lock, so it comes last.
test('an upgrade without Job locks is refused while a Job holds its lock between two attempts', async () => {
  const args = [
    'operator',
    '--port=0',
    '--pod-locks',
    '--job-locks',
    '--election-namespace=default',
  ];
  const operator = Program.start(args, { KUBECONFIG: site.cluster.kubeconfigPath });
  onTestFinished(async () => {
    await operator.end();
  });
  await submit('migrate', { scope: 'job' });
  const pod = podsPath(namespace, 'migrate');
  await eventually(
    'the ungating',
    async () => gatesOf(await site.cluster.expect('GET', pod)).length === 0,
  );
  await site.cluster.expect('DELETE', pod);
  expect(await refusal(...WITHOUT_JOB_LOCKS)).toContain(`such as ${namespace}/migrate (1 in all)`);
});
