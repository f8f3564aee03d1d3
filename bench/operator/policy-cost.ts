import { LOCK_GATE, LOCK_LABEL } from '../../src/protocol/pod-lock/request.ts';
import { until } from '../../harness/cluster/helpers.ts';
import { startCluster, type Cluster } from '../../harness/cluster/server.ts';
import { chart, runHelm } from '../../harness/helm/helm.ts';
import { median } from '../../harness/util/statistics.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';

const BINDINGS = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings';
const PODS = '/api/v1/namespaces/default/pods?dryRun=All';
/** The first round warms the server up. */
const ROUNDS = 7;
const WRITERS = 4;
const CREATIONS = 50;

interface Binding {
  readonly metadata: { readonly name: string };
  readonly spec: object;
}

const REPLICA_SET = { apiVersion: 'apps/v1', kind: 'ReplicaSet' };
const WORKFLOW = { apiVersion: 'argoproj.io/v1alpha1', kind: 'Workflow' };
const HASH = { 'pod-template-hash': '5d4f8b7c9' };

const CASES = [
  { name: 'builtIn', of: 'a Deployment', pod: podOf(REPLICA_SET, HASH), atMost: 1.3 },
  { name: 'custom', of: 'a custom controller', pod: podOf(WORKFLOW, {}) },
  {
    name: 'locked',
    of: 'a Deployment with a lock',
    pod: podOf(REPLICA_SET, { ...HASH, [LOCK_LABEL]: 'database' }, [{ name: LOCK_GATE }]),
  },
];

function podOf(owner: object, labels: object, schedulingGates: readonly object[] = []): object {
  return {
    metadata: {
      generateName: 'web-',
      labels: { 'app.kubernetes.io/name': 'shop', 'app.kubernetes.io/instance': 'web', ...labels },
      annotations: { 'prometheus.io/scrape': 'true' },
      ownerReferences: [{ ...owner, name: 'web', uid: '1', controller: true }],
    },
    spec: { containers: [{ name: 'app', image: 'example.invalid/app' }], schedulingGates },
  };
}

/**
 * Measures what the chart's default validating policies add to the creation of a Pod. One API server runs alternately
 * with and without their bindings. The requests are dry runs, so the time of a write to etcd does not dilute the ratio.
 */
export async function measure(): Promise<Figure[]> {
  await using cluster = await startCluster();
  const install = ['install', 'leasehold', chart, '-n', 'leasehold', '--create-namespace'];
  await runHelm(install, { KUBECONFIG: cluster.kubeconfigPath });
  const account = { metadata: { name: 'default' } };
  await cluster.expect('POST', '/api/v1/namespaces/default/serviceaccounts', account);
  const { items } = await cluster.expect<{ items: Binding[] }>('GET', BINDINGS);
  // Bindings take effect in order, and the last one rejects this Pod.
  const probe = podOf(WORKFLOW, { 'leasehold.dev/sidecar': 'maybe' });
  const untilProbeGets = (expected: number): Promise<unknown> =>
    until(
      () => cluster.request('POST', PODS, probe),
      ({ status }) => status === expected,
    );
  const samples = CASES.map((one) => ({ ...one, off: [] as number[], on: [] as number[] }));
  for (let round = 0; round < ROUNDS; round += 1) {
    await untilProbeGets(422);
    for (const { pod, on } of samples) on.push(await cpuPerCreation(cluster, pod));
    await cluster.expect('DELETE', BINDINGS);
    await untilProbeGets(201);
    for (const { pod, off } of samples) off.push(await cpuPerCreation(cluster, pod));
    for (const { metadata, spec } of items) {
      await cluster.expect('POST', BINDINGS, { metadata: { name: metadata.name }, spec });
    }
  }
  return samples.map(({ name, of, atMost, on, off }) => {
    const [bound, baseline] = [median(on.slice(1)), median(off.slice(1))];
    return {
      name,
      value: bound / baseline,
      atMost,
      meaning: `CPU time of the API server for a Pod of ${of}, with the policies over without: ${bound.toFixed(2)} over ${baseline.toFixed(2)} ms`,
    };
  });
}

/** Returns the CPU time of the API server in milliseconds. */
async function cpuPerCreation(cluster: Cluster, pod: object): Promise<number> {
  const [{ pid }] = cluster.apiServers;
  const before = processorTimeOf(pid);
  await Promise.all(
    Array.from({ length: WRITERS }, async () => {
      for (let count = 0; count < CREATIONS; count += 1) await cluster.expect('POST', PODS, pod);
    }),
  );
  return (processorTimeOf(pid) - before) / (WRITERS * CREATIONS);
}
