import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { eventually } from '../../harness/process/program.ts';
import { collectionPath } from '../../src/kube/lease/lease-list.ts';
import type { Lease } from '../../src/protocol/lease.ts';
import { LOCKING_POD_LABEL } from '../../src/protocol/pod-lock/entry.ts';
import { parseRecord } from '../../src/protocol/record.ts';
import { spawnOperator } from '../operator/spawn.ts';
import { LOCK, PodQueue } from './pod-queue.ts';

const account = 'operator';
const rules = [
  { apiGroups: [''], resources: ['pods'], verbs: ['get', 'list', 'watch', 'patch'] },
  { apiGroups: [''], resources: ['events'], verbs: ['create', 'patch'] },
  { apiGroups: [''], resources: ['namespaces'], verbs: ['get'] },
  { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['*'] },
];
/** The operator deletes a Pod's session 30 s after the release. */
const sessionsDeletedWithinMilliseconds = 60_000;

/** A namespace with one lock, the Pods that request it, and an operator process that watches only this namespace. */
export class OperatedLock implements AsyncDisposable {
  readonly pods: PodQueue;
  /** The operator's user name at the API server. */
  readonly user: string;
  readonly #cluster: ClusterAccess;
  readonly #namespace: string;
  readonly #kubeconfig: string;
  #operator: ChildProcess | undefined;

  private constructor(cluster: ClusterAccess, namespace: string, pods: PodQueue, path: string) {
    this.pods = pods;
    this.user = `system:serviceaccount:${namespace}:${account}`;
    this.#cluster = cluster;
    this.#namespace = namespace;
    this.#kubeconfig = path;
  }

  /** @param directory - for the operator's kubeconfig */
  static async create(cluster: ClusterAccess, directory: string): Promise<OperatedLock> {
    const namespace = await cluster.createNamespace();
    await cluster.createPod(namespace, account, account);
    await cluster.grant(namespace, { kind: 'ServiceAccount', name: account, namespace }, rules);
    const token = await cluster.podToken(namespace, account, account);
    const path = join(directory, `${namespace}.kubeconfig`);
    await writeFile(path, cluster.kubeconfig({ token }), { mode: 0o600 });
    return new OperatedLock(cluster, namespace, await PodQueue.open(cluster, namespace), path);
  }

  get pid(): number | undefined {
    return this.#operator?.pid;
  }

  /** Starts the operator, or replaces the running one. Resolves when its cache is synced. */
  async startOperator(): Promise<void> {
    await this.#stopOperator();
    const where = ['--namespace', this.#namespace, '--election-namespace', this.#namespace];
    const { child, port } = spawnOperator(this.#kubeconfig, '--pod-locks', ...where);
    this.#operator = child;
    const url = `http://127.0.0.1:${await port}`;
    await eventually('a ready operator', async () => (await fetch(`${url}/readyz`)).ok);
    // A scrape walks over all Pods, so it counts for the peak memory.
    await (await fetch(`${url}/metrics`)).text();
  }

  async lease(): Promise<Lease> {
    return this.#cluster.expect('GET', `${collectionPath(this.#namespace)}/${LOCK}`);
  }

  /** Waits until only the Pods in the lock's record have a session. */
  async untilSessionsAreDeleted(): Promise<void> {
    const deadline = AbortSignal.timeout(sessionsDeletedWithinMilliseconds);
    const path = `${collectionPath(this.#namespace)}?labelSelector=${LOCKING_POD_LABEL}`;
    for (;;) {
      const { holders, queue } = parseRecord(await this.lease());
      const { items } = await this.#cluster.expect<{ items: Lease[] }>('GET', path);
      const left = items.length - holders.length - queue.length;
      if (left === 0) return;
      if (deadline.aborted) throw new Error(`${left} sessions of Pods were not deleted`);
      await sleep(500);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.pods[Symbol.dispose]();
    await this.#stopOperator();
  }

  async #stopOperator(): Promise<void> {
    if (this.#operator?.kill('SIGTERM')) await once(this.#operator, 'exit');
  }
}
