import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CLEAR, FaultProxy } from '../../harness/cluster/fault-proxy.ts';
import { renderKubeconfig } from '../../harness/cluster/kubeconfig.ts';
import { type Cluster, startCluster } from '../../harness/cluster/server.ts';
import { eventually } from '../../harness/process/program.ts';
import type { Figure } from '../support/report.ts';
import { Holders, type Kind, KINDS } from './holders.ts';

const HOLDERS = 20;
/** Every holder has renewed or lost its lock this long after an outage. */
const RECOVERY_MS = 10_000;
const OUTAGES_MS = [6_500, 7_500];
/** The outages that leasehold's holders should outlast. */
const LIMITS_MS: Partial<Record<Kind, number>> = { election: 7_500, lock: 6_500 };
const BLOCKED = { ...CLEAR, blocked: true };

const FAULTS: Readonly<Record<string, (proxy: FaultProxy) => void>> = {
  refused: (proxy) => proxy.cut(),
  silent: (proxy) => proxy.set(BLOCKED, BLOCKED),
};

/** Counts the holders that keep their lock through a short outage, in which connections are refused or hang. */
export async function shortOutages(): Promise<Figure[]> {
  await using cluster = await startCluster({ servingKey: 'rsa' });
  const figures: Figure[] = [];
  for (const [name, fault] of Object.entries(FAULTS)) {
    for (const ms of OUTAGES_MS) figures.push(...(await outage(cluster, name, fault, ms)));
  }
  return figures;
}

async function outage(
  cluster: Cluster,
  name: string,
  fault: (proxy: FaultProxy) => void,
  ms: number,
): Promise<Figure[]> {
  await using cleanup = new AsyncDisposableStack();
  const proxy = await FaultProxy.start([cluster.apiServers[0].port]);
  cleanup.defer(() => proxy.close());
  const namespace = await cluster.createNamespace();
  const kubeconfigPath = join(cluster.directory, `${namespace}.kubeconfig`);
  const url = `https://127.0.0.1:${proxy.port}`;
  await writeFile(kubeconfigPath, renderKubeconfig(url, cluster.ca, { token: cluster.adminToken }));
  const holders = cleanup.use(new Holders());
  await holders.start({ kubeconfigPath, namespace }, HOLDERS);
  await eventually('all holders', () =>
    KINDS.every((kind) => holders.of(kind).every((one) => one.isWorking())),
  );
  fault(proxy);
  await sleep(ms);
  proxy.heal();
  await sleep(RECOVERY_MS);
  return KINDS.map((kind) => ({
    name: `${kind}.${name}${ms / 1_000}s`,
    value: holders.of(kind).filter((one) => one.isWorking() && one.starts() === 1).length,
    atLeast: ms <= (LIMITS_MS[kind] ?? 0) ? HOLDERS : undefined,
    meaning: `of ${HOLDERS} holders kept their lock`,
  }));
}
