import { join } from 'node:path';
import { childrenOf, eventually } from '../../harness/process/program.ts';
import { SupervisedProcess } from '../../harness/process/process.ts';
import { inPodArguments, type Testbed } from '../support/testbed.ts';
import type { Worker } from '../../harness/process/worker.ts';

const program = join(import.meta.dirname, '../../dist/cli/main.js');

/** Runs `leasehold server` processes, each in a simulated Pod. */
export class Servers implements AsyncDisposable {
  readonly #name: string;
  readonly #testbed: Testbed;
  readonly #flags: readonly string[];
  /** The running servers, each with the port of its health probes. */
  readonly #running = new Map<SupervisedProcess, string>();
  readonly #workers: Worker[] = [];

  private constructor(testbed: Testbed, name: string, flags: readonly string[]) {
    this.#flags = flags;
    this.#testbed = testbed;
    this.#name = name;
  }

  static async start(
    testbed: Testbed,
    name: string,
    count: number,
    flags: readonly string[] = [],
  ): Promise<Servers> {
    const servers = new Servers(testbed, name, flags);
    while (servers.#running.size < count) await servers.add();
    return servers;
  }

  get processes(): readonly SupervisedProcess[] {
    return [...this.#running.keys()];
  }

  /** The PIDs of the server processes, not of their supervisors. */
  get pids(): readonly number[] {
    return this.processes.flatMap(serversOf);
  }

  /** The environment with which workers find these servers. */
  get environment(): Record<string, string> {
    return { LEASEHOLD_BENCH_SERVER: this.#name };
  }

  /** Starts a worker script from this directory in its own simulated Pod. The worker uses these lock servers. */
  async worker(file: string, variables: Record<string, string> = {}): Promise<Worker> {
    const environment = { ...this.environment, ...variables };
    const worker = await this.#testbed.worker(join('lock-server', file), environment);
    this.#workers.push(worker);
    return worker;
  }

  /** Starts a server, and resolves when clients can connect to it. */
  async add(): Promise<void> {
    const environment = Object.entries(await this.#testbed.podEnvironment());
    const flags = ['--port', '0', '--http-port', '0', '--advertise', '127.0.0.1', ...this.#flags];
    const server = await SupervisedProcess.start({
      command: 'env',
      arguments: [
        ...['-i', ...environment.map(([name, value]) => `${name}=${value}`)],
        'node',
        ...inPodArguments,
        program,
        'server',
        this.#name,
        ...flags,
      ],
    });
    const { stderr } = server.child;
    if (!stderr) throw new TypeError('a server needs pipes');
    let output = '';
    for await (const text of stderr.iterator({ destroyOnReturn: false })) {
      output += String(text);
      const [, port] = /serves .* metrics at port (\d+)\n/.exec(output) ?? [];
      if (port === undefined) continue;
      this.#running.set(server, port);
      stderr.pipe(process.stderr);
      return;
    }
    throw new Error(`the lock server has ended: ${output}`);
  }

  /** Waits until every server is ready. A server is ready when it owns and serves its share of the locks. */
  async untilReady(): Promise<void> {
    for (const port of this.#running.values()) {
      await eventually(
        'a server that is ready',
        async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok,
      );
    }
  }

  /** Kills a server process to simulate a crash. Its supervisor restarts it. */
  crash(server: SupervisedProcess): void {
    for (const pid of serversOf(server)) process.kill(pid, 'SIGKILL');
  }

  /** Kills a server and its supervisor together, to simulate a node failure. */
  vanish(server: SupervisedProcess): void {
    process.kill(-server.pid, 'SIGKILL');
  }

  async end(server: SupervisedProcess): Promise<void> {
    this.#running.delete(server);
    await server.end('SIGTERM');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Stop the workers first. If the servers stopped first, the workers' pending lock calls would never return.
    await Promise.all(this.#workers.map((worker) => worker.stop()));
    await Promise.all(this.processes.map((server) => this.end(server)));
  }
}

/**
 * Returns the PIDs of a supervisor's server processes. Skips the supervisor's first child, because that child is the
 * watchdog of `SupervisedProcess`.
 */
function serversOf({ pid }: SupervisedProcess): number[] {
  return childrenOf(pid).slice(1);
}
