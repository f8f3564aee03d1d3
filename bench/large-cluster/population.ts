import { randomUUID } from 'node:crypto';
import type { Cluster } from '../../harness/cluster/server.ts';
import { createdSpec, released } from '../../src/protocol/election-lease.ts';
import { withLeaderPod } from '../../src/protocol/leader-pod.ts';
import { LEASE_API_VERSION, microTime, type Lease } from '../../src/protocol/lease.ts';
import { createdLease } from '../../src/protocol/pod-lock/enqueue.ts';
import { newPodSession } from '../../src/protocol/pod-lock/entry.ts';
import { lockingPod } from '../../src/protocol/pod-lock/locking-pod.ts';
import { FENCE_ANNOTATION, LOCK_LABEL } from '../../src/protocol/pod-lock/request.ts';
import { applicationPod, runningStatus } from './application-pod.ts';

const podsPerNamespace = 100;
const podsPerLock = 10;
const podsPerElection = 20;
/** Nobody renews the elections, so their terms must outlast the benchmark. */
const termSeconds = 86_400;
const podsPerNode = 30;

interface StoredPod {
  readonly metadata: { readonly labels: object };
  readonly spec: object;
}

/**
 * Fills a cluster with running Pods, 100 in each namespace. Every tenth Pod holds a lock of its own, and one in each
 * namespace has restarted. Each namespace has five elections, of which one has had no leader for an hour.
 *
 * The API server creates only two templates. Their copies are written directly into etcd, which takes seconds instead
 * of a quarter of an hour.
 */
export class Population {
  readonly #cluster: Cluster;
  readonly #healthy: StoredPod;
  readonly #restarted: StoredPod;
  #size = 0;

  private constructor(cluster: Cluster, healthy: StoredPod, restarted: StoredPod) {
    this.#cluster = cluster;
    this.#healthy = healthy;
    this.#restarted = restarted;
  }

  /** @param podsPath - the Pods of a namespace that has the ServiceAccount `default` */
  static async create(cluster: Cluster, podsPath: string): Promise<Population> {
    const template = async (name: string, hasRestarted: boolean): Promise<StoredPod> => {
      await cluster.expect('POST', podsPath, applicationPod(name));
      const status = runningStatus(hasRestarted);
      return cluster.expect('PATCH', `${podsPath}/${name}/status?fieldManager=kubelet`, { status });
    };
    return new Population(
      cluster,
      await template('healthy', false),
      await template('restarted', true),
    );
  }

  /** The size of one Pod as JSON. */
  get podBytes(): number {
    return JSON.stringify(this.#healthy).length;
  }

  async growTo(pods: number): Promise<void> {
    for (; this.#size < pods; this.#size += podsPerNamespace) {
      const namespace = await this.#cluster.createNamespace(`team-${this.#size}`);
      const numbers = Array.from({ length: podsPerNamespace }, (_, index) => this.#size + index);
      await this.#cluster.etcd.put(numbers.flatMap((number) => this.#objects(namespace, number)));
    }
  }

  #objects(namespace: string, number: number): [key: string, value: string][] {
    const template = number % podsPerNamespace === 1 ? this.#restarted : this.#healthy;
    const name = `billing-7d9f8c6b5-${number}`;
    const lock = number % podsPerLock === 0 && {
      labels: { ...template.metadata.labels, [LOCK_LABEL]: `lock-${number}` },
      annotations: { [FENCE_ANNOTATION]: '65536' },
    };
    const pod = {
      ...template,
      metadata: {
        ...template.metadata,
        ...lock,
        namespace,
        name,
        uid: randomUUID(),
        resourceVersion: undefined,
      },
      spec: { ...template.spec, nodeName: `node-${Math.floor(number / podsPerNode)}` },
    };
    const elections = number % podsPerElection === 0 ? [electionOf(pod.metadata, number)] : [];
    return [
      [`/registry/pods/${namespace}/${name}`, JSON.stringify(pod)],
      ...[...leasesOf(pod), ...elections].map((lease): [string, string] => [
        `/registry/leases/${namespace}/${lease.metadata.name}`,
        JSON.stringify({ apiVersion: LEASE_API_VERSION, kind: 'Lease', ...lease }),
      ]),
    ];
  }
}

/** The session and the lock that the operator would have created for the Pod. */
function leasesOf(stored: object): Lease[] {
  const pod = lockingPod(stored);
  if (!pod?.request) return [];
  const now = microTime(Date.now());
  const withUid = (lease: Lease, uid: string): Lease => ({
    ...lease,
    metadata: { ...lease.metadata, uid },
  });
  const session = newPodSession(pod, pod.uid.slice(0, 8), now);
  const reference = { name: session.metadata.name, uid: randomUUID() };
  const lock = createdLease(
    { pod: { ...pod, request: pod.request }, session: reference, seen: 0n },
    now,
  );
  return [withUid(session, reference.uid), withUid(lock, randomUUID())];
}

/** An election that the Pod leads. The first Pod of a namespace has given its term up, because it was unhealthy. */
function electionOf(pod: Record<'namespace' | 'name' | 'uid', string>, number: number): Lease {
  const anHourAgo = microTime(Date.now() - 3_600_000);
  const led = {
    metadata: { namespace: pod.namespace, name: `election-${number}`, uid: randomUUID() },
    spec: createdSpec(`${pod.name}_0a1b2c3d`, termSeconds, anHourAgo),
  };
  if (number % podsPerNamespace === 0) return released(led, anHourAgo, 'unhealthy');
  return withLeaderPod(led, { uid: pod.uid, container: 'main' });
}
