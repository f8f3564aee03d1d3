import { setTimeout as sleep } from 'node:timers/promises';
import { formatEntry } from '../../src/protocol/entry.ts';
import { microTime, type Lease } from '../../src/protocol/lease.ts';
import { HOLDER_PREFIX, NEVER_EXPIRES, QUEUE_PREFIX } from '../../src/protocol/record.ts';
import { newSessionLease } from '../../src/protocol/session-lease.ts';
import { startCluster, type Cluster } from '../../harness/cluster/server.ts';
import type { Figure } from '../support/report.ts';
import { serverUsage } from '../support/server-usage.ts';

const sessions = 100;
const renewals = 5_000;
const writers = 4;
const writesOfALock = 1_000;
const waiters = [0, 10, 100];
const pods = { uid: '7a5d6e7c-3b0f-4b4e-9d2a-5f1c8e6b9a10', name: 'billing-7d9f8c6b5-x2kq4' };

/**
 * Measures how many bytes sessions and locks use in etcd. For the number of requests, see
 * `test/cluster/api/across-primitives/requests.timing.test.ts`.
 */
export async function measure(): Promise<Figure[]> {
  // Use a dedicated cluster, so that etcd's metrics cover only this benchmark.
  await using cluster = await startCluster();
  const namespace = await cluster.createNamespace();
  const path = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  const figures = [...(await renewal(cluster, namespace, path))];
  for (const count of waiters) figures.push(await lockRecord(cluster, path, count));
  return figures;
}

/** Measures the storage cost of renewing sessions the way the library does. */
async function renewal(cluster: Cluster, namespace: string, path: string): Promise<Figure[]> {
  const leases: Lease[] = [];
  for (let at = 0; at < sessions; at += 1) {
    const lease = newSessionLease({
      name: `${pods.name}-${hex(at)}`,
      namespace,
      identity: pods.name,
      ttl: 15,
      now: microTime(Date.now()),
      // The owner does not have to exist, because this cluster has no garbage collector.
      owner: { apiVersion: 'v1', kind: 'Pod', name: pods.name, uid: pods.uid },
      container: 'main',
    });
    leases.push(await cluster.expect<Lease>('POST', path, lease));
  }
  const cost = await storage(cluster, renewals, async (at) => {
    const lease = leases[at % sessions];
    if (!lease) throw new Error('the session Lease is missing');
    const spec = { ...lease.spec, renewTime: microTime(Date.now()) };
    const body = { ...lease, spec };
    leases[at % sessions] = await put(cluster, path, body);
  });
  return [
    {
      name: 'renewalBytes',
      value: cost.put,
      atMost: 1_000,
      meaning: 'key and value of a renewal in etcd',
    },
    {
      name: 'renewalFileBytes',
      value: cost.file,
      meaning: "growth of etcd's file per renewal, until compaction",
    },
  ];
}

/** Measures the storage cost of writing a lock that has `count` waiters. */
async function lockRecord(cluster: Cluster, path: string, count: number): Promise<Figure> {
  const entry = (at: number, seen?: bigint): string =>
    formatEntry({
      session: `${pods.name}-${hex(at)}`,
      sessionUid: pods.uid,
      ttl: 15,
      mode: 'exclusive',
      since: microTime(Date.now()),
      ...(seen === undefined ? {} : { seen }),
    });
  const annotations: Record<string, string> = { [`${HOLDER_PREFIX}${hex(0)}-1`]: entry(0) };
  for (let at = 1; at <= count; at += 1) {
    annotations[`${QUEUE_PREFIX}${hex(at)}-1`] = entry(at, 123_456n);
  }
  let lease = await cluster.expect<Lease>('POST', path, {
    metadata: {
      name: `lock-${count}`,
      labels: { 'leasehold.dev/role': 'lock' },
      annotations,
    },
    spec: { holderIdentity: `${pods.name}-${hex(0)}`, leaseDurationSeconds: NEVER_EXPIRES },
  });
  const cost = await storage(
    cluster,
    writesOfALock,
    async () => {
      const spec = { ...lease.spec, renewTime: microTime(Date.now()) };
      lease = await put(cluster, path, { ...lease, spec });
    },
    1,
  );
  return {
    name: `lock${count}Bytes`,
    value: cost.put,
    meaning: `key and value of a lock with ${count} waiters; ${cost.file.toFixed(0)} bytes in etcd's file`,
  };
}

/** Returns the bytes that one write adds to etcd. */
async function storage(
  cluster: Cluster,
  writes: number,
  write: (at: number) => Promise<void>,
  concurrency = writers,
): Promise<{ put: number; file: number }> {
  const before = await serverUsage(cluster);
  let next = 0;
  const worker = async (): Promise<void> => {
    // Each writer updates its own Leases, to avoid write conflicts.
    const own = next++;
    for (let at = own; at < writes; at += concurrency) await write(at);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  // etcd commits writes to its database file in batches. Wait for the last batch.
  await sleep(1_000);
  const after = await serverUsage(cluster);
  return {
    put: (after.stored - before.stored) / writes,
    file: (after.file - before.file) / writes,
  };
}

async function put(cluster: Cluster, path: string, lease: Lease): Promise<Lease> {
  return cluster.expect<Lease>('PUT', `${path}/${lease.metadata.name}`, lease);
}

function hex(at: number): string {
  return at.toString(16).padStart(8, '0');
}
