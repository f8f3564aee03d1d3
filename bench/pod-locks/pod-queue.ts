import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiClient } from '../../harness/cluster/client.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { LOCK_GATE, LOCK_LABEL } from '../../src/protocol/pod-lock/request.ts';
import { unlessAborted } from '../../src/util/abort.ts';

export const LOCK = 'database';
const concurrentCreations = 16;
/** How long a Pod runs. The writes that follow the previous handover finish in this time. */
const runMilliseconds = 25;
const timeoutMilliseconds = 60_000;

export interface Pod {
  readonly metadata: { name: string; uid: string; resourceVersion: string };
  readonly spec: { readonly schedulingGates?: readonly object[] };
}

interface Ungating {
  readonly pod: string;
  readonly at: number;
}

/** The Pods that request one lock in one namespace. This class acts as their scheduler and their kubelet. */
export class PodQueue implements Disposable {
  readonly path: string;
  readonly #client: ApiClient;
  readonly #closing = new AbortController();
  readonly #ungated = new Set<string>();
  /** Resolves when the Pod that runs next is ungated. */
  #next = Promise.withResolvers<Ungating>();
  #created = 0;
  #ended = 0;

  private constructor(client: ApiClient, namespace: string) {
    this.#client = client;
    this.path = `/api/v1/namespaces/${namespace}/pods`;
  }

  static async open(client: ApiClient, namespace: string): Promise<PodQueue> {
    const queue = new PodQueue(client, namespace);
    const account = { metadata: { name: 'default' } };
    await client.expect('POST', `/api/v1/namespaces/${namespace}/serviceaccounts`, account);
    const list = await client.expect<Pick<Pod, 'metadata'>>('GET', queue.path);
    void queue.#follow(list.metadata.resourceVersion);
    return queue;
  }

  /** Creates one Pod. Only the first Pod of the baseline has no gate. */
  async add(isGated = true): Promise<Pod> {
    this.#created += 1;
    return this.#client.expect<Pod>('POST', this.path, jobPod(this.#created, isGated));
  }

  /** Creates gated Pods until `waiting` Pods wait behind the holder. */
  async fill(waiting: number): Promise<void> {
    const create = async (): Promise<void> => {
      while (this.#created - this.#ended <= waiting) await this.add();
    };
    await Promise.all(Array.from({ length: concurrentCreations }, create));
  }

  /**
   * Schedules the holder, runs it and reports its end.
   *
   * @param whileRunning - the holder runs until this function resolves
   * @returns the milliseconds from the response to that report until a watch shows the next Pod without its gate
   */
  async handOver(whileRunning = (): Promise<void> => sleep(runMilliseconds)): Promise<number> {
    const { pod } = await this.#nextUngating();
    const binding = { metadata: { name: pod }, target: { kind: 'Node', name: 'node' } };
    await this.#client.expect('POST', `${this.path}/${pod}/binding`, binding);
    const startedAt = new Date().toISOString();
    const containerID = `containerd://${pod}`;
    await this.#report(pod, 'Running', containerID, { running: { startedAt } });
    await whileRunning();
    if (this.#ungated.size !== this.#ended + 1) throw new Error(`${pod} is not the only holder`);
    this.#next = Promise.withResolvers();
    const exit = { containerID, exitCode: 0, reason: 'Completed', startedAt };
    const terminated = { ...exit, finishedAt: new Date().toISOString() };
    await this.#report(pod, 'Succeeded', containerID, { terminated });
    const reportedAt = monotonic();
    this.#ended += 1;
    return (await this.#nextUngating()).at - reportedAt;
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
  }

  async #nextUngating(): Promise<Ungating> {
    const timeout = AbortSignal.timeout(timeoutMilliseconds);
    const ungating = await unlessAborted(this.#next.promise, timeout);
    if (ungating) return ungating;
    throw new Error(`no Pod in ${this.path} was ungated after ${this.#ended} had ended`);
  }

  async #report(pod: string, phase: string, containerID: string, state: object): Promise<void> {
    const container = { name: 'main', image: 'x', imageID: 'x', ready: false, restartCount: 0 };
    const status = { phase, containerStatuses: [{ ...container, containerID, state }] };
    const path = `${this.path}/${pod}/status?fieldManager=kubelet`;
    await this.#client.expect('PATCH', path, { status });
  }

  /** Resumes the watch whenever it ends. The API server closes a watch that falls behind, as during a large `fill`. */
  async #follow(listVersion: string): Promise<void> {
    const { signal } = this.#closing;
    for (let version = listVersion; !signal.aborted;) {
      const path = `${this.path}?labelSelector=${LOCK_LABEL}&resourceVersion=${version}`;
      for await (const { type, object } of await this.#client.watch<Pod>(path, signal)) {
        if (type === 'ERROR') throw new Error(`watch ${path}: ${JSON.stringify(object)}`);
        version = object.metadata.resourceVersion;
        const pod = object.metadata.name;
        if (object.spec.schedulingGates?.length || this.#ungated.has(pod)) continue;
        this.#ungated.add(pod);
        this.#next.resolve({ pod, at: monotonic() });
      }
    }
  }
}

/** Builds a Pod of realistic size: about 4 KB with its defaults and `managedFields`. */
function jobPod(number: number, isGated: boolean): object {
  const name = `backup-${number}`;
  const env = Array.from({ length: 12 }, (_, index) => ({
    name: `VARIABLE_${index}`,
    value: 'x'.repeat(40),
  }));
  return {
    metadata: { name, labels: { [LOCK_LABEL]: LOCK, 'batch.kubernetes.io/job-name': name } },
    spec: {
      restartPolicy: 'Never',
      schedulingGates: isGated ? [{ name: LOCK_GATE }] : [],
      containers: [{ name: 'main', image: 'example.invalid/backup', env }],
    },
  };
}
