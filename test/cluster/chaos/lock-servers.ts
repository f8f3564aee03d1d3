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
import type { FaultProxy } from './proxy.ts';
import type { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { linkTo, type Link } from './workers.ts';

const PROGRAM = join(import.meta.dirname, '../../../src/cli/main.ts');
const LAST_WORDS = 20;
/** As Kubernetes has it: whoever does not end in order by then is killed. */
const GRACE_MS = 30_000;
const PROBE_MS = 100;
/** The exit code of a program that cannot reach the API server. */
const UNREACHABLE = 69;
/** Those of one that is told to end: it was done, or has not begun to serve. */
const ENDED: readonly unknown[] = [0, UNREACHABLE, 128 + constants.signals.SIGTERM];
const RESTART_MS = 500;

export interface LockServersOptions {
  /** The name of the service. */
  readonly service: string;
  readonly namespace: string;
  readonly directory: string;
  /** Seconds. */
  readonly ttl: number;
  /** How many run, but for faults. */
  readonly replicas: number;
}

/** Lock servers as a Deployment has them: in a rolling update there is one more. */
export class LockServers {
  readonly slots: readonly LockServer[];

  private constructor(slots: readonly LockServer[]) {
    this.slots = slots;
  }

  static async start(cluster: ClusterAccess, options: LockServersOptions): Promise<LockServers> {
    const slots: LockServer[] = [];
    const ports = [Number(new URL(cluster.url).port)];
    while (slots.length <= options.replicas) {
      const name = `s${String(slots.length)}`;
      const link = await linkTo(cluster, options, name, ports);
      slots.push(new LockServer(name, await freePort(), link, options));
    }
    const servers = new LockServers(slots);
    await Promise.all(slots.slice(1).map((slot) => slot.start()));
    return servers;
  }

  /** One that runs, and to which nothing happens. */
  victim(random: SeededRandom): LockServer | undefined {
    const free = this.slots.filter(({ isRunning, disturbed }) => isRunning && !disturbed);
    return free.length === 0 ? undefined : random.pick(free);
  }

  /** Puts a new server in the place of each that runs, one after the other. */
  async update(): Promise<void> {
    const old = this.slots.filter(({ isRunning, disturbed }) => isRunning && !disturbed);
    for (const server of old) {
      // An update that a fault has disturbed leaves one too many.
      const isOneMore = this.slots.every(({ isRunning }) => isRunning);
      const next = this.slots.find(({ isRunning, disturbed }) => !isRunning && !disturbed);
      if (!isOneMore) await next?.start();
      // Nor does Kubernetes go on before the new one is ready.
      if (next && !(await next.isReadySoon())) return;
      if (server.disturbed) continue;
      server.disturbed = true;
      await server.end('SIGTERM');
      server.disturbed = false;
    }
  }

  /** What went wrong with servers that were not killed. */
  get crashes(): readonly string[] {
    return this.slots.flatMap((slot) => slot.crashes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.slots.map((slot) => slot.close()));
  }
}

/** One port on which a lock server runs, or none. */
export class LockServer {
  readonly name: string;
  readonly port: number;
  /** Between it and the API server. */
  readonly proxy: FaultProxy;
  readonly crashes: string[] = [];
  readonly #options: LockServersOptions;
  readonly #kubeconfig: string;
  /** What it says, with times: for those who keep the histories. */
  readonly #log: number;
  #child: ChildProcess | undefined;
  #isEnding = false;
  /** Whether a fault has killed the server, and its supervisor starts the next one. */
  #isKilled = false;
  #gone = Promise.resolve();
  /** Of the next server that serves. A start and a crash may both wait for it. */
  #serving = Promise.withResolvers<undefined>();
  #isClosed = false;
  /** The port of /readyz. */
  #probes = 0;
  /** Whether a fault is at work on its process. */
  disturbed = false;

  constructor(name: string, port: number, link: Link, options: LockServersOptions) {
    this.name = name;
    this.port = port;
    this.proxy = link.proxy;
    this.#kubeconfig = link.kubeconfig;
    this.#options = options;
    this.#log = openSync(join(options.directory, `${name}.log`), 'a');
  }

  /** Seconds. */
  get ttl(): number {
    return this.#options.ttl;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** Resolves when workers can connect, or when it has ended before. */
  async start(): Promise<void> {
    const { service, namespace, ttl } = this.#options;
    const child = spawn(
      process.execPath,
      [
        ...[PROGRAM, 'server', service, '--advertise', '127.0.0.1', '--port', String(this.port)],
        ...['--http-port', '0', '--ttl', `${String(ttl)}s`],
        ...['--kubeconfig', this.#kubeconfig, '--namespace', namespace, '--verbose'],
      ],
      { env: { ...process.env, NODE_OPTIONS: '' }, stdio: ['ignore', 'ignore', 'pipe'] },
    );
    this.#child = child;
    this.#isEnding = false;
    const words: string[] = [];
    this.#gone = once(child, 'exit').then(async ([code, signal]): Promise<void> => {
      this.#child = undefined;
      // One that has only just started ends by the signal itself.
      if (this.#isEnding && (signal !== null || ENDED.includes(code))) return;
      // Outside of a Pod it does not wait for an API server that is away. Kubernetes would start it again, too.
      if (code === UNREACHABLE) {
        await sleep(RESTART_MS);
        // An update may have started it meanwhile.
        return this.#isClosed || this.isRunning ? undefined : this.start();
      }
      const how = String(signal ?? `code ${String(code)}`);
      this.crashes.push(`lock server ${this.name} ended by ${how}: ${words.join('\n')}`);
    });
    createInterface({ input: child.stderr }).on('line', (line) => {
      writeSync(this.#log, `${monotonic().toFixed(1)} ${line}\n`);
      words.push(line);
      if (words.length > LAST_WORDS) words.shift();
      if (/the lock server has crashed/.test(line) && !this.#isKilled) {
        this.crashes.push(`lock server ${this.name} has crashed: ${words.join('\n')}`);
      }
      const probes = /metrics at port (\d+)/.exec(line)?.[1];
      if (probes === undefined) return;
      this.#probes = Number(probes);
      this.#serving.resolve(undefined);
      this.#serving = Promise.withResolvers();
    });
    await this.#untilServing();
  }

  /** Or until it has ended. */
  #untilServing(): Promise<void> {
    return Promise.race([this.#serving.promise, this.#gone]);
  }

  /** Whether it owns its share of the locks before patience ends. */
  async isReadySoon(): Promise<boolean> {
    const url = `http://127.0.0.1:${String(this.#probes)}/readyz`;
    for (const end = monotonic() + GRACE_MS; this.isRunning && monotonic() < end;) {
      const answer = await fetch(url).catch(() => undefined);
      if (answer?.ok) return true;
      await sleep(PROBE_MS);
    }
    return false;
  }

  /** Kills the server alone. Resolves when the next one serves, which its supervisor starts. */
  async crash(): Promise<void> {
    this.disturbed = true;
    this.#isKilled = true;
    for (const pid of this.#processes().slice(1)) signal(pid, 'SIGKILL');
    await this.#untilServing();
    this.#isKilled = false;
    this.disturbed = false;
  }

  /** By SIGTERM in order, by SIGKILL at once, with its supervisor; resolves when both are gone. */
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

  /** The supervisor, and the server once that runs. */
  #processes(): number[] {
    const pid = this.#child?.pid;
    return pid === undefined ? [] : [pid, ...childrenOf(pid)];
  }
}
