import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { applicationUser } from '../../../harness/cluster/application.ts';
import { renderKubeconfig } from '../../../harness/cluster/kubeconfig.ts';
import { Child } from '../../../harness/process/child.ts';
import { monotonic, type Killed } from './history.ts';
import type { RecordedProcess } from './merge.ts';
import { seedOf } from '../../../harness/util/random.ts';
import { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { timeOf, type StallWatch } from './stalls.ts';
import type { ClockSettings } from './worker-clock.ts';
import type { FromWorker, ToWorker, WorkerSettings } from './self.ts';

/** The settings that all workers of a run share. */
export interface Workload {
  readonly namespace: string;
  readonly directory: string;
  readonly seed: number;
  /** Receives the stalls that workers report. */
  readonly watch: StallWatch;
  readonly onGrant: (lock: string, at: number) => void;
  /**
   * Set only if the locks are on lock servers. Contains the name that the servers share, and the port of each server.
   */
  readonly lockServers?: { readonly name: string; readonly ports: readonly number[] } | undefined;
}

/** The settings of an individual worker. */
export interface WorkerTraits {
  readonly name: string;
  /** The session TTL, in seconds. */
  readonly ttl: number;
  /** Whether the worker runs under the supervisor, `leasehold run`. */
  readonly supervised: boolean;
  readonly clock: ClockSettings;
  /** The ports of the API servers to which the worker connects. */
  readonly servers: readonly number[];
  /** For a worker, the port of its sidecar. For a sidecar, the port to listen on. */
  readonly sidecar?: number | undefined;
}

interface Start {
  readonly history: string;
  readonly child: Child<FromWorker, ToWorker>;
  /** The number of locks that the process currently holds and plans to keep for at least `LONG_HOLD_MS`. */
  holds: number;
  killed?: Killed;
}

const CLI = join(import.meta.dirname, '../../../src/cli/main.ts');
const WORKER = join(import.meta.dirname, 'worker.ts');
const SIDECAR = join(import.meta.dirname, 'sidecar.ts');

/**
 * Manages the process and the fault proxies of one worker or sidecar. After the process is killed, the slot can start a
 * new process.
 */
export class WorkerSlot {
  readonly traits: WorkerTraits;
  readonly proxy: FaultProxy;
  /** The proxies to the lock servers, in the order of their ports. */
  readonly routes: readonly FaultProxy[];
  readonly #workload: Workload;
  readonly #kubeconfig: string;
  /** If this is a sidecar, the worker that uses it. */
  readonly #program: WorkerSlot | undefined;
  readonly #starts: Start[] = [];
  /** Whether a fault is active on this worker's process. */
  disturbed = false;

  private constructor(
    traits: WorkerTraits,
    workload: Workload,
    { proxy, kubeconfig }: Link,
    routes: readonly FaultProxy[],
    program: WorkerSlot | undefined,
  ) {
    this.traits = traits;
    this.proxy = proxy;
    this.routes = routes;
    this.#workload = workload;
    this.#kubeconfig = kubeconfig;
    this.#program = program;
  }

  /** @param program - for a sidecar, the worker that uses it */
  static async create(
    traits: WorkerTraits,
    cluster: ClusterAccess,
    workload: Workload,
    program?: WorkerSlot,
  ): Promise<WorkerSlot> {
    const link = await linkTo(cluster, workload, traits.name, traits.servers);
    const ports = workload.lockServers?.ports ?? [];
    const routes = await Promise.all(ports.map((port) => FaultProxy.start([port])));
    return new WorkerSlot(traits, workload, link, routes, program);
  }

  /**
   * The name under which faults are recorded. A sidecar uses the name of its worker, because a fault in the sidecar
   * affects that worker's locks.
   */
  get name(): string {
    return this.#program?.name ?? this.traits.name;
  }

  get ttl(): number {
    return this.traits.ttl;
  }

  start(): void {
    const { directory, namespace, seed, watch, lockServers } = this.#workload;
    const { name, ttl, supervised, clock, sidecar } = this.traits;
    const process_ = `${name}.${this.#starts.length + 1}`;
    const history = join(directory, `${process_}.jsonl`);
    const settings: WorkerSettings = {
      kubeconfig: this.#kubeconfig,
      namespace,
      process: process_,
      ttl,
      seed: seedOf(process_, seed),
      history,
      clock,
      lockServers: lockServers && {
        name: lockServers.name,
        routes: lockServers.ports.map((port, index) => [port, this.routes[index]?.port ?? port]),
      },
      sidecar,
    };
    writeFileSync(history, '');
    const program = this.#program ? SIDECAR : WORKER;
    const onMessage = (message: FromWorker): void => {
      if (message.type === 'holds') start.holds += 1;
      if (message.type === 'free') start.holds -= 1;
      if (message.type === 'granted') this.#workload.onGrant(message.lock, message.at);
      if (message.type === 'stalled') watch.add(message.at, message.until, this.name);
    };
    const supervisor = supervised ? [process.execPath, CLI, 'run', '--'] : undefined;
    const options = { supervisor, environment: { NODE_OPTIONS: '' } };
    const child: Start['child'] = new Child(process_, program, settings, onMessage, options);
    const start: Start = { history, child, holds: 0 };
    this.#starts.push(start);
  }

  get #child(): Start['child'] | undefined {
    return this.#starts.at(-1)?.child;
  }

  /** Resolves when the worker process is running or has exited. A running supervisor is not sufficient. */
  async started(): Promise<void> {
    await this.#child?.ready;
  }

  get running(): boolean {
    return this.#child?.running ?? false;
  }

  /**
   * Whether the worker currently holds a lock, and will keep the lock for long enough that the test can inject a fault.
   */
  get holds(): boolean {
    if (this.#program) return this.running && this.#program.holds;
    return this.running && (this.#starts.at(-1)?.holds ?? 0) > 0;
  }

  get process(): string {
    return this.#child?.name ?? this.name;
  }

  /** Sends SIGKILL to the process, and optionally to its supervisor. Resolves when both have exited. */
  async kill(withSupervisor: boolean): Promise<void> {
    const start = this.#starts.at(-1);
    await start?.child.ready;
    if (!start?.child.running) return;
    const { supervised } = this.traits;
    const how = !supervised ? 'alone' : withSupervisor ? 'with its supervisor' : 'supervised';
    start.killed = { at: monotonic(), how };
    if (withSupervisor) await start.child.killWithSupervisor();
    else start.child.kill();
    await start.child.died;
  }

  /** Suspends the process with SIGSTOP. Returns false if no process is running. */
  async freeze(): Promise<boolean> {
    await this.started();
    return this.#child?.freeze() ?? false;
  }

  async thaw(): Promise<void> {
    await this.started();
    this.#child?.thaw();
  }

  /** Steps the wall clock of the process. */
  jump(milliseconds: number): void {
    this.#child?.send({ type: 'jump', milliseconds: Math.round(milliseconds) });
  }

  /** Asks the process to finish its calls and close. Resolves when it has exited. */
  async finish(): Promise<void> {
    this.#child?.send({ type: 'finish' });
    await this.#child?.died;
  }

  /** Describes the process failures that the test did not cause. */
  async crashes(): Promise<string[]> {
    const found: string[] = [];
    for (const { child, killed } of this.#starts) {
      const { code, signal, errors } = await child.died;
      if (killed !== undefined || code === 0) continue;
      const how = signal ?? `code ${String(code)}`;
      found.push(`${child.name} ended by ${how}: ${errors.slice(0, 2_000)}`);
    }
    return found;
  }

  processes(): RecordedProcess[] {
    return this.#starts.map(({ child, history, killed }) => ({
      process: child.name,
      history,
      ...(killed === undefined ? {} : { killed }),
    }));
  }

  /** Kills the process if it is running, and closes the proxies. */
  async close(): Promise<void> {
    await this.kill(true);
    this.proxy.close();
    for (const route of this.routes) route.close();
  }
}

/** A connection to the API servers through a fault proxy. */
export interface Link {
  readonly proxy: FaultProxy;
  /** Path of a kubeconfig that points at the proxy. */
  readonly kubeconfig: string;
}

/** @param ports - the ports of the API servers */
export async function linkTo(
  cluster: ClusterAccess,
  { directory, namespace }: Pick<Workload, 'directory' | 'namespace'>,
  name: string,
  ports: readonly number[],
): Promise<Link> {
  const proxy = await FaultProxy.start(ports);
  const kubeconfig = join(directory, `${name}.kubeconfig`);
  const user = await applicationUser(cluster, namespace);
  const server = `https://127.0.0.1:${proxy.port}`;
  writeFileSync(kubeconfig, renderKubeconfig(server, cluster.ca, user), { mode: 0o600 });
  return { proxy, kubeconfig };
}

/** A worker that has not shut down after this time, excluding stalls, is considered hung. */
const FINISH_MS = 45_000;

/**
 * Shuts all workers down gracefully, with a timeout.
 *
 * @returns one message for each worker that crashed during the run, and one for each worker that did not exit in time
 */
export async function endWorkers(
  workers: readonly WorkerSlot[],
  { stalls }: StallWatch,
): Promise<string[]> {
  const finishing = Promise.all(workers.map((worker) => worker.finish())).then(() => true);
  const from = monotonic();
  for (let left = FINISH_MS; left > 0;) {
    if (await Promise.race([finishing, sleep(left, false, { ref: false })])) break;
    const now = monotonic();
    left = from + FINISH_MS + timeOf(stalls, from, now) - now;
  }
  const hung = workers.filter(({ running }) => running);
  const ended = workers.filter((worker) => !hung.includes(worker));
  const crashes = (await Promise.all(ended.map((worker) => worker.crashes()))).flat();
  return [...crashes, ...hung.map(({ process }) => `${process} did not exit when asked to`)];
}
