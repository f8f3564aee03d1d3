import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { judge, type Checker } from '../../cluster/chaos/checker.ts';
import { merged, type RecordedProcess } from '../../cluster/chaos/merge.ts';
import { Program, type Finished } from '../../../harness/process/program.ts';
import { Worker } from '../../../harness/process/worker.ts';
import { DAILY_CRON } from '../../support/daily.ts';
import type { ApplicationSettings, Work } from './application.ts';
import { PACKAGES, type Version } from './builds.ts';

const APPLICATION = join(import.meta.dirname, 'application.ts');

/** A running process that uses one version of the library. */
export class Application {
  readonly name: string;
  readonly #worker: Worker;

  constructor(version: Version, settings: Omit<ApplicationSettings, 'library' | 'cron'>) {
    this.name = settings.identity;
    const library = join(PACKAGES[version], 'dist/index.js');
    const environment = { APPLICATION: JSON.stringify({ library, cron: DAILY_CRON, ...settings }) };
    this.#worker = new Worker(APPLICATION, [], { ...process.env, ...environment });
  }

  call<Kind extends keyof Work>(
    work: Kind,
    ...input: Parameters<Work[Kind]>
  ): Promise<Awaited<ReturnType<Work[Kind]>>> {
    return this.#worker.call(work, input);
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    process.kill(this.#worker.pid, signal);
  }

  kill(): Promise<void> {
    return this.#worker.kill();
  }
}

/**
 * Makes all these processes compete for the same locks (see `Contention`). Resolves when all processes have finished.
 */
export async function contend(...applications: readonly Application[]): Promise<void> {
  await Promise.all(applications.map((one) => one.call('contend')));
}

/**
 * The default session TTL, which is longer than any test. A process with this TTL also uses a long lease duration in
 * elections.
 */
const LONG_TTL_SECONDS = 300;
/**
 * The session TTL for a process that a test kills. The TTL is short, but still lets the process survive a stall of ten
 * seconds.
 */
export const SHORT_TTL_SECONDS = 30;

/** The service name that all lock servers in these tests share. */
const LOCK_SERVERS = 'orders';

/** An API server of one version, with applications and lock servers of both versions. */
export class MixedCluster implements AsyncDisposable {
  readonly directory: string;
  readonly kubeconfig: string;
  readonly #applications: Application[] = [];
  readonly #histories: RecordedProcess[] = [];
  readonly #lockServers: Program[] = [];
  #server: Program | undefined;

  private constructor(directory: string, kubeconfig = join(directory, 'kubeconfig')) {
    this.directory = directory;
    this.kubeconfig = kubeconfig;
  }

  static async begin(server: Version): Promise<MixedCluster> {
    const cluster = new MixedCluster(await mkdtemp(join(tmpdir(), 'leasehold-party-')));
    await cluster.serve(server);
    return cluster;
  }

  /** Uses an API server that the caller has started. Without a path, the caller must write the file `kubeconfig`. */
  static async on(kubeconfig?: string): Promise<MixedCluster> {
    return new MixedCluster(await mkdtemp(join(tmpdir(), 'leasehold-party-')), kubeconfig);
  }

  /** Starts or restarts the API server with this version, keeping the stored state. */
  async serve(version: Version): Promise<void> {
    await this.#server?.end();
    const state = join(this.directory, 'state.json');
    this.#server = this.start(version, 'dev', '--state', state, '--kubeconfig', this.kubeconfig);
    await this.#server.printed(/is ready/);
  }

  async join(
    version: Version,
    identity: string,
    ttlSeconds = LONG_TTL_SECONDS,
    how: Pick<ApplicationSettings, 'lockServers' | 'restAfter' | 'pod'> = {},
  ): Promise<Application> {
    // Add a number to make the name unique, because an earlier process may have had the same identity.
    const process = `${identity}.${this.#histories.length}`;
    const history = join(this.directory, `${process}.jsonl`);
    this.#histories.push({ process, history });
    const hasLongTerms = ttlSeconds >= LONG_TTL_SECONDS;
    const settings = { kubeconfig: this.kubeconfig, history, hasLongTerms, ...how };
    const application = new Application(version, { ...settings, identity, ttlSeconds });
    this.#applications.push(application);
    await application.call('begin');
    return application;
  }

  /** Starts an application that takes its locks from the lock servers instead of Leases. */
  joinServed(
    version: Version,
    identity: string,
    ttlSeconds = LONG_TTL_SECONDS,
  ): Promise<Application> {
    return this.join(version, identity, ttlSeconds, { lockServers: LOCK_SERVERS });
  }

  /** Starts a lock server of this version, and resolves when it is ready. */
  async serveLocks(version: Version, ...options: readonly string[]): Promise<Program> {
    const ports = ['--port', '0', '--http-port', '0', '--advertise', '127.0.0.1'];
    const server = this.start(version, 'server', LOCK_SERVERS, ...ports, ...options);
    this.#lockServers.push(server);
    await server.printedToStderr(/serves orders/);
    return server;
  }

  /** Starts the CLI of one version. */
  start(version: Version, ...args: readonly string[]): Program {
    const main = join(PACKAGES[version], 'dist/cli/main.js');
    return Program.spawn(process.execPath, [main, ...args], { KUBECONFIG: this.kubeconfig });
  }

  run(version: Version, ...args: readonly string[]): Promise<Finished> {
    return this.start(version, ...args).finished;
  }

  /** Checks the recorded histories of all processes for safety violations. */
  async expectNoViolations(): Promise<Checker> {
    const slots = this.#histories.map((one) => [one]);
    const { checker, violations } = await judge({ faults: [], storms: [], ttl: 0 }, slots);
    expect(violations).toEqual([]);
    return checker;
  }

  /** Checks that no counter increment was lost or duplicated, and that no tick of the job ran twice. */
  async expectCountedOnce(counter: number): Promise<void> {
    let begun = 0;
    const sums: number[] = [];
    const runs: (readonly [tick: string, fence: bigint])[] = [];
    for await (const { line } of merged(this.#histories.map((one) => [one]))) {
      if (line.type === 'add') begun += 1;
      if (line.type === 'added') sums.push(line.sum);
      if (line.type === 'run') runs.push([line.tick, BigInt(line.fence)]);
    }
    expect(new Set(sums).size).toBe(sums.length);
    // The counter may exceed the highest confirmed value. A process may have incremented the counter, and then been
    // killed before the response arrived.
    expect(counter).toBeGreaterThanOrEqual(Math.max(...sums));
    expect(counter).toBeLessThanOrEqual(begun);
    expect(runs.length).toBeGreaterThan(0);
    runs.sort(([a], [b]) => (a < b ? -1 : 1));
    for (const [index, [tick, fence]] of runs.slice(1).entries()) {
      expect(tick).not.toBe(runs[index]?.[0]);
      expect(fence).toBeGreaterThan(runs[index]?.[1] ?? 0n);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#applications.map((application) => application.kill()));
    await Promise.all(this.#lockServers.map((server) => server.killAll()));
    await this.#server?.end();
    await rm(this.directory, { recursive: true });
  }
}

/** A reviver for `JSON.parse` that masks timestamps, durations and human-readable messages. */
export function withoutTimes(name: string, value: unknown): unknown {
  if (['message', 'remedy'].includes(name)) return typeof value;
  if (typeof value === 'number' && /[Ss]econds$/.test(name)) return 'a duration';
  return typeof value === 'string' && /^\d{4}-\d\d-\d\dT/.test(value) ? 'a time' : value;
}
