import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessThrown } from '../src/util/errors.ts';
import type { Lease } from '../src/protocol/lease.ts';
import { parseRecord } from '../src/protocol/record.ts';
import type { Cluster as OpenCluster } from '../src/kube/cluster.ts';
import { clusterOf } from '../src/testing/connect-to-server.ts';
import { ApiServer } from '../src/testing/index.ts';

const NAMESPACE = 'default';
const PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;

/** The embedded API server with a Pod for each worker: the demo's side of it. */
export class Cluster implements AsyncDisposable {
  /** The admin's, to look at everything with. */
  readonly kubeconfig: string;
  readonly url: string;
  readonly #server: ApiServer;
  readonly #directory: string;

  private constructor(server: ApiServer, directory: string) {
    this.#server = server;
    this.url = server.url;
    this.#directory = directory;
    this.kubeconfig = join(directory, 'kubeconfig');
  }

  static async start(directory: string): Promise<Cluster> {
    const cluster = new Cluster(await ApiServer.start(), directory);
    await writeFile(cluster.kubeconfig, cluster.#server.kubeconfig(), { mode: 0o600 });
    return cluster;
  }

  open(): OpenCluster {
    return clusterOf(this.#server);
  }

  /** Creates a running Pod, and returns a kubeconfig with the token that a kubelet would mount in it. */
  async createPod(name: string): Promise<string> {
    this.#request('POST', PODS, {
      metadata: { name, labels: { app: 'leasehold-demo' } },
      spec: {
        nodeName: 'this-machine',
        containers: [{ name: 'worker', image: 'example.invalid/worker' }],
      },
    });
    this.#setPhase(name, 'Running');
    const token = this.#server.token({ pod: { namespace: NAMESPACE, name } });
    const file = join(this.#directory, `${name}.kubeconfig`);
    await writeFile(file, this.#server.kubeconfig({ token }), { mode: 0o600 });
    return file;
  }

  /** What the kubelet reports when the process has ended. */
  failPod(name: string): void {
    this.#setPhase(name, 'Failed');
  }

  /** The garbage collector then removes the session that the Pod owns. */
  deletePod(name: string): void {
    this.#request('DELETE', `${PODS}/${name}?gracePeriodSeconds=0`, {});
  }

  /**
   * @param listener - told when somebody deletes a Pod, as the kubelet would be; `gone` when it was by
   * force, so that the Pod's token is worth nothing any more
   */
  onPodDeletion(listener: (name: string, gone: boolean) => void): void {
    this.#server.handler.store.subscribe(({ type, storage, object }) => {
      const { name = '', deletionTimestamp } = object.metadata;
      const gone = type === 'DELETED';
      if (storage === 'pods' && (gone || deletionTimestamp !== undefined)) listener(name, gone);
    });
  }

  /** Who holds the lock and who waits for it, in order, as the Lease says: names of Pods. */
  lock(name: string): { readonly holder: string | undefined; readonly queue: readonly string[] } {
    const lease = this.#lease(name);
    // Whoever looks on may have made something else of the Lease.
    const record = lease && unlessThrown(() => parseRecord(lease));
    const [holder] = record?.holders ?? [];
    return {
      holder: holder && podOfSession(holder.session),
      queue: (record?.queue ?? []).map(({ session }) => podOfSession(session)),
    };
  }

  /** As the Lease says: `since` is wall time in milliseconds. Undefined when nobody leads. */
  leader(
    election: string,
  ): { readonly leader: string; since: number; transitions: number } | undefined {
    const { holderIdentity, acquireTime, leaseTransitions } = this.#lease(election)?.spec ?? {};
    if (!holderIdentity) return undefined;
    return {
      leader: holderIdentity.replace(/_[0-9a-f]+$/, ''),
      since: Date.parse(acquireTime ?? ''),
      transitions: leaseTransitions ?? 0,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.stop();
  }

  #lease(name: string): Lease | undefined {
    const object = this.#server.handler.store.get('leases', `${NAMESPACE}/${name}`);
    return object as Lease | undefined;
  }

  #setPhase(name: string, phase: string): void {
    const type = 'application/merge-patch+json';
    this.#request('PATCH', `${PODS}/${name}/status`, { status: { phase } }, type);
  }

  /** A Pod that is not there any more was deleted by somebody who looks on. */
  #request(method: string, url: string, body: object, type = 'application/json'): void {
    const { adminToken, handler } = this.#server;
    const headers = { authorization: `Bearer ${adminToken}`, 'content-type': type };
    const { status } = handler.handle({ method, url, headers, body: JSON.stringify(body) });
    if (status >= 400 && status !== 404) {
      throw new Error(`${method} ${url} was answered with ${String(status)}`);
    }
  }
}

/** A session's name is its process's and 8 hex digits. */
function podOfSession(session: string): string {
  return session.replace(/-[0-9a-f]{8}$/, '');
}
