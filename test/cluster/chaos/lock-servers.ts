import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, writeSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { childrenOf } from '../../../harness/process/program.ts';
import { killTogether, signal } from '../../../harness/process/child.ts';
import { monotonic } from './history.ts';
import type { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import type { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { linkTo, type Link } from './workers.ts';

const PROGRAM = join(import.meta.dirname, '../../../src/cli/main.ts');
const LOG_TAIL_LINES = 20;
/** As in Kubernetes, a server that has not shut down within this grace period is killed. */
const GRACE_MS = 30_000;
const PROBE_MS = 100;
/** The exit code of `leasehold server` if it cannot reach the API server. */
const UNREACHABLE = 69;
/** Expected exit codes after SIGTERM: the server shut down cleanly, or had not started serving yet. */
const SHUTDOWN_EXIT_CODES: readonly unknown[] = [0, UNREACHABLE, 128 + constants.signals.SIGTERM];
const RESTART_MS = 500;

export interface LockServersOptions {
  /** The name that the lock servers share, as in `leasehold server NAME`. */
  readonly service: string;
  readonly namespace: string;
  readonly directory: string;
  /** The servers' TTL, in seconds. */
  readonly ttl: number;
  /** The number of servers that run when there is no fault. */
  readonly replicas: number;
}

/** Runs lock servers like a Deployment does, with one extra server during a rolling update. */
export class LockServers {
  readonly slots: readonly LockServer[];

  private constructor(slots: readonly LockServer[]) {
    this.slots = slots;
  }

  static async start(cluster: ClusterAccess, options: LockServersOptions): Promise<LockServers> {
    const slots: LockServer[] = [];
    const ports = [Number(new URL(cluster.url).port)];
    while (slots.length <= options.replicas) {
      const name = `s${slots.length}`;
      const link = await linkTo(cluster, options, name, ports);
      slots.push(new LockServer(name, await freePort(), link, options));
    }
    const servers = new LockServers(slots);
    await Promise.all(slots.slice(1).map((slot) => slot.start()));
    return servers;
  }

  /** Picks a running server that has no active fault. */
  victim(random: SeededRandom): LockServer | undefined {
    const free = this.slots.filter(({ isRunning, disturbed }) => isRunning && !disturbed);
    return free.length === 0 ? undefined : random.pick(free);
  }

  /** Performs a rolling update: replaces the running servers one at a time. */
  async update(): Promise<void> {
    const old = this.slots.filter(({ isRunning, disturbed }) => isRunning && !disturbed);
    for (const server of old) {
      // If all slots are in use, an interrupted earlier update has already started the extra server. In that case, do
      // not start another server.
      const isOneMore = this.slots.every(({ isRunning }) => isRunning);
      const next = this.slots.find(({ isRunning, disturbed }) => !isRunning && !disturbed);
      if (!isOneMore) await next?.start();
      // Like Kubernetes, continue only after the new server is ready.
      if (next && !(await next.isReadySoon())) return;
      if (server.disturbed) continue;
      server.disturbed = true;
      await server.end('SIGTERM');
      server.disturbed = false;
    }
  }

  /** Descriptions of server exits that the test did not cause. */
  get crashes(): readonly string[] {
    return this.slots.flatMap((slot) => slot.crashes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.slots.map((slot) => slot.close()));
  }
}

/** Manages the lock server process on one fixed port. The process may be stopped and started again. */
export class LockServer {
  readonly name: string;
  readonly port: number;
  /** The proxy between this server and the API server. */
  readonly proxy: FaultProxy;
  readonly crashes: string[] = [];
  readonly #options: LockServersOptions;
  readonly #kubeconfig: string;
  /** File descriptor of the server's timestamped log, which is stored next to the workers' history files. */
  readonly #log: number;
  #child: ChildProcess | undefined;
  #isEnding = false;
  /** Whether a fault has killed the server, and the supervisor is restarting it. */
  #isKilled = false;
  #gone = Promise.resolve();
  /** Resolves when the next server process is serving. `start()` and `crash()` may both wait for this promise. */
  #serving = Promise.withResolvers<undefined>();
  #isClosed = false;
  /** The port of /readyz. */
  #probes = 0;
  /** Whether a fault is active on the server's process. */
  disturbed = false;

  constructor(name: string, port: number, link: Link, options: LockServersOptions) {
    this.name = name;
    this.port = port;
    this.proxy = link.proxy;
    this.#kubeconfig = link.kubeconfig;
    this.#options = options;
    this.#log = openSync(join(options.directory, `${name}.log`), 'a');
  }

  /** The server's TTL, in seconds. */
  get ttl(): number {
    return this.#options.ttl;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** Resolves when workers can connect, or when the server exits first. */
  async start(): Promise<void> {
    const { service, namespace, ttl } = this.#options;
    const child = spawn(
      process.execPath,
      [
        ...[PROGRAM, 'server', service, '--advertise', '127.0.0.1', '--port', String(this.port)],
        ...['--http-port', '0', '--ttl', `${ttl}s`],
        ...['--kubeconfig', this.#kubeconfig, '--namespace', namespace, '--verbose'],
      ],
      { env: { ...process.env, NODE_OPTIONS: '' }, stdio: ['ignore', 'ignore', 'pipe'] },
    );
    this.#child = child;
    this.#isEnding = false;
    const logTail: string[] = [];
    this.#gone = once(child, 'exit').then(async ([code, signal]): Promise<void> => {
      this.#child = undefined;
      // The test has stopped the server, so this exit is expected. An exit by signal is expected too, because a server
      // that has just started has no SIGTERM handler yet.
      if (this.#isEnding && (signal !== null || SHUTDOWN_EXIT_CODES.includes(code))) return;
      // Outside of a Pod, the server exits if the API server is unreachable. Restart the lock server, as Kubernetes
      // would.
      if (code === UNREACHABLE) {
        await sleep(RESTART_MS);
        // Do not restart if a rolling update has started another server on this port during the sleep.
        return this.#isClosed || this.isRunning ? undefined : this.start();
      }
      const how = String(signal ?? `code ${String(code)}`);
      this.crashes.push(`lock server ${this.name} ended by ${how}: ${logTail.join('\n')}`);
    });
    createInterface({ input: child.stderr }).on('line', (line) => {
      writeSync(this.#log, `${monotonic().toFixed(1)} ${line}\n`);
      logTail.push(line);
      if (logTail.length > LOG_TAIL_LINES) logTail.shift();
      if (/the lock server has crashed/.test(line) && !this.#isKilled) {
        this.crashes.push(`lock server ${this.name} has crashed: ${logTail.join('\n')}`);
      }
      const probes = /metrics at port (\d+)/.exec(line)?.[1];
      if (probes === undefined) return;
      this.#probes = Number(probes);
      this.#serving.resolve(undefined);
      this.#serving = Promise.withResolvers();
    });
    await this.#untilServing();
  }

  /** Resolves when the server is serving or has exited. */
  #untilServing(): Promise<void> {
    return Promise.race([this.#serving.promise, this.#gone]);
  }

  /**
   * Polls `/readyz`, and returns whether the server became ready within `GRACE_MS`. A server is ready once it owns its
   * share of the partitions.
   */
  async isReadySoon(): Promise<boolean> {
    const url = `http://127.0.0.1:${this.#probes}/readyz`;
    for (const end = monotonic() + GRACE_MS; this.isRunning && monotonic() < end;) {
      const response = await fetch(url).catch(() => undefined);
      if (response?.ok) return true;
      await sleep(PROBE_MS);
    }
    return false;
  }

  /** Kills the server but not its supervisor. Resolves when the restarted server is serving. */
  async crash(): Promise<void> {
    this.disturbed = true;
    this.#isKilled = true;
    for (const pid of this.#processes().slice(1)) signal(pid, 'SIGKILL');
    await this.#untilServing();
    this.#isKilled = false;
    this.disturbed = false;
  }

  /** Stops the server and its supervisor, gracefully (SIGTERM) or immediately (SIGKILL), and waits for the exit. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#child;
    if (!child) return;
    const gone = once(child, 'exit');
    this.#isEnding = true;
    const kill = (): Promise<void> => killTogether(child, this.#processes().slice(1));
    if (signal === 'SIGKILL') return kill();
    child.kill(signal);
    const timer = setTimeout(() => void kill(), GRACE_MS);
    await gone;
    clearTimeout(timer);
  }

  async freeze(pause: () => Promise<void>): Promise<void> {
    const processes = this.#processes();
    this.disturbed = true;
    for (const pid of processes) signal(pid, 'SIGSTOP');
    await pause();
    for (const pid of processes) signal(pid, 'SIGCONT');
    this.disturbed = false;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.end('SIGKILL');
    this.proxy.close();
    closeSync(this.#log);
  }

  /** Returns the PID of the supervisor, followed by the PID of the lock server if the server is running. */
  #processes(): number[] {
    const pid = this.#child?.pid;
    return pid === undefined ? [] : [pid, ...childrenOf(pid)];
  }
}
