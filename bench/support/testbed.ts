import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { CLEAR, FaultProxy } from '../../harness/cluster/fault-proxy.ts';
import { type ClusterOptions, startCluster } from '../../harness/cluster/server.ts';
import { sharedCluster, startSharedCluster } from '../../harness/cluster/shared.ts';
import { Worker } from '../../harness/process/worker.ts';

const serviceAccount = 'bench';
const verbs = ['get', 'watch', 'create', 'update', 'patch', 'delete'];

/**
 * The environment of a benchmark: a real API server with a namespace and a service account. If the environment variable
 * from `npm run cluster` is set, that cluster is used. Otherwise a new cluster is started.
 */
export class Testbed implements AsyncDisposable {
  readonly cluster: ClusterAccess;
  readonly namespace: string;
  readonly #directory: string;
  readonly #end: (namespace: string) => Promise<void>;
  readonly #workers: Worker[] = [];
  #proxy: FaultProxy | undefined;
  #pods = 0;

  private constructor(
    cluster: ClusterAccess,
    namespace: string,
    directory: string,
    end: (namespace: string) => Promise<void>,
  ) {
    this.cluster = cluster;
    this.namespace = namespace;
    this.#directory = directory;
    this.#end = end;
  }

  static async open(options?: ClusterOptions): Promise<Testbed> {
    const stopCluster = await startSharedCluster(options);
    const cluster = await sharedCluster();
    return Testbed.on(cluster, async (namespace) => {
      await cluster.deleteNamespace(namespace);
      cluster.close();
      await stopCluster();
    });
  }

  /** Starts a dedicated cluster that syncs writes to disk, as in production. */
  static async openDurable(): Promise<Testbed> {
    const cluster = await startCluster({ isDurable: true });
    return Testbed.on(cluster, () => cluster.stop());
  }

  /**
   * Creates a namespace and a service account in an existing cluster.
   *
   * @param end - called on disposal, after all workers have stopped
   */
  static async on(
    cluster: ClusterAccess,
    end: (namespace: string) => Promise<void> = () => Promise.resolve(),
  ): Promise<Testbed> {
    const namespace = await cluster.createNamespace();
    const directory = await mkdtemp(join(tmpdir(), 'leasehold-bench-'));
    const subject = { kind: 'ServiceAccount', name: serviceAccount, namespace } as const;
    await cluster.grant(namespace, subject, [
      { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs },
    ]);
    return new Testbed(cluster, namespace, directory, end);
  }

  /** Adds this round-trip time to the requests and watches of all workers that start later. */
  async addLatency(roundTripMs: number): Promise<void> {
    this.#proxy = await FaultProxy.start([Number(new URL(this.cluster.url).port)]);
    const oneWay = { ...CLEAR, latency: roundTripMs / 2 };
    this.#proxy.set(oneWay, oneWay);
  }

  /**
   * Creates a Pod object, and returns the environment variables that let a local process act as that Pod. The process
   * also needs {@link inPodArguments}.
   */
  async podEnvironment(): Promise<Record<string, string>> {
    this.#pods += 1;
    const name = `pod-${this.#pods}`;
    const directory = join(this.#directory, name);
    const { uid } = await this.cluster.createPod(this.namespace, name, serviceAccount);
    await mkdir(directory);
    const files = {
      token: await this.cluster.podToken(this.namespace, serviceAccount, name),
      namespace: this.namespace,
      mountinfo: `9 8 8:1 /pods/${uid}/containers/main/0 /dev/termination-log rw\n`,
      'ca.crt': this.cluster.ca,
    };
    for (const [file, text] of Object.entries(files)) await writeFile(join(directory, file), text);
    const url = new URL(this.cluster.url);
    return {
      PATH: process.env.PATH ?? '',
      HOME: this.#directory,
      KUBERNETES_SERVICE_HOST: url.hostname,
      KUBERNETES_SERVICE_PORT: String(this.#proxy?.port ?? url.port),
      LEASEHOLD_BENCH_SERVICE_ACCOUNT: directory,
    };
  }

  /** Starts a program in its own simulated Pod. `file` is relative to `bench`. */
  async worker(file: string, environment: Record<string, string> = {}): Promise<Worker> {
    const program = join(import.meta.dirname, '..', file);
    const all = { ...(await this.podEnvironment()), ...environment };
    const worker = new Worker(program, inPodArguments, all);
    this.#workers.push(worker);
    return worker;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.stop()));
    this.#proxy?.close();
    await this.#end(this.namespace);
    await rm(this.#directory, { recursive: true });
  }
}

/** The Node.js arguments that make a process behave as if it ran in a Pod. */
export const inPodArguments = ['--import', join(import.meta.dirname, 'pod-preload.ts')];
