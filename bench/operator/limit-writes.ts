import { microTime, ROLE_LABEL, type Lease } from '../../src/protocol/lease.ts';
import { podOf } from '../../harness/cluster/application.ts';
import { leasePath, until } from '../../harness/cluster/helpers.ts';
import { startCluster, type Cluster } from '../../harness/cluster/server.ts';
import { chart, runHelm } from '../../harness/helm/helm.ts';
import { median } from '../../harness/util/statistics.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';

const BINDINGS = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings';
const POLICY = 'leasehold-operator-leases';
/** The first round warms the server up. */
const ROUNDS = 10;
const WRITERS = 4;
const RENEWALS = 250;

/** The policy checks the user of a heartbeat, and skips a session by its label. */
const KINDS = [
  { name: 'heartbeat', namespace: 'kube-node-lease', labels: {} },
  { name: 'session', namespace: 'default', labels: { [ROLE_LABEL]: 'session' } },
] as const;

type Kind = (typeof KINDS)[number];

/**
 * Measures what the policy of `operator.limitWrites` adds to the renewals of other programs. One API server runs
 * alternately with and without the policy's binding. Its CPU time depends less on other processes than its latency does.
 */
export async function measure(): Promise<Figure[]> {
  await using cluster = await startCluster();
  const install = ['install', 'leasehold', chart, '-n', 'leasehold', '--create-namespace'];
  await runHelm(install, {
    KUBECONFIG: cluster.kubeconfigPath,
  });
  const { token } = await podOf(cluster, 'leasehold', 'operator-0', 'leasehold-operator');
  const { spec } = await cluster.expect<{ spec: object }>('GET', `${BINDINGS}/${POLICY}`);
  const untilProbeGets = (expected: number): Promise<unknown> => {
    const [path, probe] = [`${leasePath('default')}?dryRun=All`, { metadata: { name: 'probe' } }];
    return until(
      () => cluster.request('POST', path, probe, { token }),
      ({ status }) => status === expected,
    );
  };
  const samples = KINDS.map((kind) => ({ kind, off: [] as number[], on: [] as number[] }));
  for (let round = 0; round < ROUNDS; round += 1) {
    await cluster.expect('DELETE', `${BINDINGS}/${POLICY}`);
    await untilProbeGets(201);
    for (const { kind, off } of samples) off.push(await cpuPerRenewal(cluster, kind));
    await cluster.expect('POST', BINDINGS, { metadata: { name: POLICY }, spec });
    await untilProbeGets(403);
    for (const { kind, on } of samples) on.push(await cpuPerRenewal(cluster, kind));
  }
  return samples.map(({ kind, on, off }) => {
    const [limited, baseline] = [median(on.slice(1)), median(off.slice(1))];
    return {
      name: kind.name,
      value: limited / baseline,
      atMost: 1.3,
      meaning: `CPU time of the API server for a renewal, with the policy over without: ${limited.toFixed(2)} over ${baseline.toFixed(2)} ms`,
    };
  });
}

/** Returns the CPU time of the API server in milliseconds. */
async function cpuPerRenewal(cluster: Cluster, { namespace, labels }: Kind): Promise<number> {
  const spec = { holderIdentity: 'node', leaseDurationSeconds: 40 };
  const lease = { metadata: { generateName: 'node-', labels }, spec };
  const leases = await Promise.all(
    Array.from({ length: WRITERS }, () =>
      cluster.expect<Lease>('POST', leasePath(namespace), lease),
    ),
  );
  const [{ pid }] = cluster.apiServers;
  const before = processorTimeOf(pid);
  await Promise.all(
    leases.map(async (created) => {
      let last = created;
      for (let count = 0; count < RENEWALS; count += 1) {
        const renewed = { ...last, spec: { ...spec, renewTime: microTime(Date.now()) } };
        last = await cluster.expect('PUT', leasePath(namespace, last.metadata.name), renewed);
      }
    }),
  );
  return (processorTimeOf(pid) - before) / (WRITERS * RENEWALS);
}
