/** Only the real API server stores Jobs. The test acts as the Job controller and the kubelet. */
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { leasePath } from '../../../harness/cluster/helpers.ts';
import { podOf } from '../../../harness/cluster/application.ts';
import { limitWrites } from '../../../harness/cluster/limit-writes.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { eventually, type Program } from '../../../harness/process/program.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { podOfEntry } from '../../../src/protocol/pod-lock/entry.ts';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import type { Version } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

const PODS = '/api/v1/namespaces/default/pods';
const JOBS = '/apis/batch/v1/namespaces/default/jobs';

let server: Cluster;
let cluster: MixedCluster;
let kubeconfig: string;

beforeAll(async () => {
  server = await startCluster();
  cluster = await MixedCluster.on(server.kubeconfigPath);
  await server.expect('POST', '/api/v1/namespaces/default/serviceaccounts', {
    metadata: { name: 'default' },
  });
  const account = { kind: 'ServiceAccount', namespace: 'default', name: 'operator' };
  await server.expect('POST', '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'operator' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [account],
  });
  const pod = await podOf(server, account.namespace, 'operator', account.name);
  kubeconfig = pod.kubeconfig;
  const flags = ['--pod-locks', '--job-locks'];
  const removeLimit = await limitWrites(server, { ...account, token: pod.token }, flags);
  return async () => {
    await using _server = server;
    await cluster[Symbol.asyncDispose]();
    await removeLimit();
  };
});

function startOperator(version: Version): Program {
  const words = ['operator', '--kubeconfig', kubeconfig, '--port', '0', '--pod-locks'];
  const operator = cluster.start(version, ...words, '--job-locks');
  onTestFinished(async () => {
    await operator.end();
  });
  return operator;
}

/** Creates a Job that requests the lock of the same name. The returned function creates one of its Pods. */
async function createJob(name: string): Promise<(pod: string) => Promise<unknown>> {
  const metadata = {
    labels: { 'leasehold.dev/lock': name },
    annotations: { 'leasehold.dev/scope': 'job' },
  };
  const spec = {
    schedulingGates: [{ name: 'leasehold.dev/lock' }],
    restartPolicy: 'Never',
    containers: [{ name: 'main', image: 'x' }],
  };
  const job = await server.expect<{ metadata: { uid: string } }>('POST', JOBS, {
    metadata: { name },
    spec: { parallelism: 2, template: { metadata, spec } },
  });
  const ownerReferences = [
    { apiVersion: 'batch/v1', kind: 'Job', name, uid: job.metadata.uid, controller: true },
  ];
  return (pod) =>
    server.expect('POST', PODS, { metadata: { ...metadata, name: pod, ownerReferences }, spec });
}

/** Waits until the Pod is ungated, and returns its fencing token. */
async function tokenOf(pod: string): Promise<bigint> {
  const read = async () => lockingPod(await server.expect('GET', `${PODS}/${pod}`))?.fence;
  return BigInt(await eventually(`the ungating of ${pod}`, read));
}

async function endPod(pod: string): Promise<void> {
  await server.expect('PATCH', `${PODS}/${pod}/status`, { status: { phase: 'Succeeded' } });
}

/** Waits until the lock has exactly these holders and waiters. A process has the name `client`. */
async function untilEntries(lock: string, holders: string[], queue: string[]): Promise<void> {
  const read = async () => {
    const record = parseRecord(await server.expect<Lease>('GET', leasePath('default', lock)));
    return [record.holders, record.queue].map((entries) =>
      entries.map((entry) => podOfEntry(entry)?.name ?? 'client'),
    );
  };
  await expect.poll(read).toEqual([holders, queue]);
}

it('a released client grants the lock to a Job, and waits for all its Pods and between them', async () => {
  const operator = startOperator('current');
  const client = await cluster.join('released', 'client');
  const before = await client.call('lock', 'beside');
  const createPod = await createJob('beside');
  for (const pod of ['first', 'second']) await createPod(pod);
  await untilEntries('beside', ['client'], ['first']);
  await operator.end();
  await client.call('release', 'beside');
  await untilEntries('beside', ['first'], []);

  startOperator('current');
  const token = await tokenOf('first');
  expect(token).toBeGreaterThan(before);
  expect(await tokenOf('second')).toBe(token);
  expect(await client.call('tryLock', 'beside')).toBe(false);
  for (const pod of ['first', 'second']) await endPod(pod);
  const acquiring = client.call('lock', 'beside');
  await client.call('waits', 'beside');
  await createPod('third');
  const later = await tokenOf('third');
  expect(later).toBeGreaterThan(token);
  await untilEntries('beside', ['third'], ['client']);
  await endPod('third');
  await server.expect('DELETE', `${JOBS}/beside`);
  expect(await acquiring).toBeGreaterThan(later);
});

it('a Job keeps its lock between its Pods through a rollback and an upgrade', async () => {
  let operator = startOperator('current');
  const client = await cluster.join('released', 'waiter');
  const createPod = await createJob('retried');
  let pod = 'initial';
  await createPod(pod);
  let token = await tokenOf(pod);
  const acquiring = client.call('lock', 'retried');
  await client.call('waits', 'retried');

  for (const version of ['released', 'current'] as const) {
    await endPod(pod);
    await operator.end();
    operator = startOperator(version);
    pod = `under-${version}`;
    await createPod(pod);
    expect(await tokenOf(pod)).toBeGreaterThan(token);
    token = await tokenOf(pod);
    await untilEntries('retried', [pod], ['client']);
  }
  await endPod(pod);
  await server.expect('DELETE', `${JOBS}/retried`);
  expect(await acquiring).toBeGreaterThan(token);
});
