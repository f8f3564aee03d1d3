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
import { FaultProxy } from './proxy.ts';
import { timeOf, type StallWatch } from './stalls.ts';
import type { ClockSettings } from './worker-clock.ts';
import type { FromWorker, ToWorker, WorkerSettings } from './self.ts';

/** What all workers of a run share. */
export interface Workload {
  readonly namespace: string;
  readonly directory: string;
  readonly seed: number;
  /** Is told when a worker stood still. */
  readonly watch: StallWatch;
  /** Where the locks are if not in Leases: the name of lock servers, and all ports that they may have. */
  readonly lockServers?: { readonly name: string; readonly ports: readonly number[] } | undefined;
}

/** What is a worker's own. */
export interface WorkerTraits {
  readonly name: string;
  /** Seconds. */
  readonly ttl: number;
  /** Whether it runs under `leasehold run`. */
  readonly supervised: boolean;
  readonly clock: ClockSettings;
  /** The ports of the API servers to which it connects. */
  readonly servers: readonly number[];
  /** The port of the sidecar by which it locks; of a sidecar, its own. */
  readonly sidecar?: number | undefined;
}

interface Start {
  readonly history: string;
  readonly child: Child<FromWorker, ToWorker>;
  /** How many locks it holds for long. */
  holds: number;
  killed?: Killed;
}

const CLI = join(import.meta.dirname, '../../../src/cli/main.ts');
const WORKER = join(import.meta.dirname, 'worker.ts');
const SIDECAR = join(import.meta.dirname, 'sidecar.ts');

/** A worker, or the sidecar of one, behind proxies of its own: one process at a time, started again when killed. */
export class WorkerSlot {
  readonly traits: WorkerTraits;
  readonly proxy: FaultProxy;
  /** To the lock servers, in the order of their ports. */
  readonly routes: readonly FaultProxy[];
  readonly #workload: Workload;
  readonly #kubeconfig: string;
  /** The worker whose sidecar it is. */
  readonly #program: WorkerSlot | undefined;
  readonly #starts: Start[] = [];
  /** Whether a fault is at work on this worker's process. */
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

  /** @param program - the worker whose sidecar it is */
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

  /** For faults: those of a sidecar hit the locks of its program. */
  get name(): string {
    return this.#program?.name ?? this.traits.name;
  }

  get ttl(): number {
    return this.traits.ttl;
  }

  start(): void {
    const { directory, namespace, seed, watch, lockServers } = this.#workload;
    const { name, ttl, supervised, clock, sidecar } = this.traits;
    const process_ = `${name}.${String(this.#starts.length + 1)}`;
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
    const hear = (message: FromWorker): void => {
      if (message.type === 'holds') start.holds += 1;
      if (message.type === 'free') start.holds -= 1;
      if (message.type === 'stalled') watch.add(message.at, message.until, this.name);
    };
    const supervisor = supervised ? [process.execPath, CLI, 'run', '--'] : undefined;
    const options = { supervisor, environment: { NODE_OPTIONS: '' } };
    const child: Start['child'] = new Child(process_, program, settings, hear, options);
    const start: Start = { history, child, holds: 0 };
    this.#starts.push(start);
  }

  get #child(): Start['child'] | undefined {
    return this.#starts.at(-1)?.child;
  }

  /** When the process itself runs, or has ended. */
  async started(): Promise<void> {
    await this.#child?.ready;
  }

  get running(): boolean {
    return this.#child?.running ?? false;
  }

  /** Whether it holds a lock now, for long enough to be hit. */
  get holds(): boolean {
    if (this.#program) return this.running && this.#program.holds;
    return this.running && (this.#starts.at(-1)?.holds ?? 0) > 0;
  }

  get process(): string {
    return this.#child?.name ?? this.name;
  }

  /** By SIGKILL, and its supervisor with it if told. Resolves when both are gone. */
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

  /** Whether there was a process to freeze. */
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
    this.#child?.tell({ type: 'jump', milliseconds: Math.round(milliseconds) });
  }

  /** Asks the process to finish its calls and to close; resolves when it is gone. */
  async finish(): Promise<void> {
    this.#child?.tell({ type: 'finish' });
    await this.#child?.died;
  }

  /** What went wrong with a process that was not killed. */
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

  /** Ends the process, if it runs, and the links. */
  async close(): Promise<void> {
    await this.kill(true);
    this.proxy.close();
    for (const route of this.routes) route.close();
  }
}

/** A way to API servers that faults can hurt. */
export interface Link {
  readonly proxy: FaultProxy;
  /** Leads through the proxy. */
  readonly kubeconfig: string;
}

/** @param ports - of the API servers */
export async function linkTo(
  cluster: ClusterAccess,
  { directory, namespace }: Pick<Workload, 'directory' | 'namespace'>,
  name: string,
  ports: readonly number[],
): Promise<Link> {
  const proxy = await FaultProxy.start(ports);
  const kubeconfig = join(directory, `${name}.kubeconfig`);
  const user = await applicationUser(cluster, namespace);
  const server = `https://127.0.0.1:${String(proxy.port)}`;
  writeFileSync(kubeconfig, renderKubeconfig(server, cluster.ca, user), { mode: 0o600 });
  return { proxy, kubeconfig };
}

/** Longer than any orderly end may take where all can run: whoever is not done by then hangs. */
const FINISH_MS = 45_000;

/**
 * Lets all workers end in order, and waits no longer than that may take.
 *
 * @returns what went wrong with them, now and before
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
  return [...crashes, ...hung.map(({ process }) => `${process} did not end when it was told to`)];
}
