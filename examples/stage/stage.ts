import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { ApiServer } from '../../src/testing/index.ts';
import { Worker, type WorkerOptions } from './worker.ts';

/**
 * The TTL of a process that the example kills or freezes. The TTL is short, because the example waits for the expiry.
 * Increase the TTL on a busy machine.
 */
const { SHORT_TTL = '3s' } = process.env;
/** TTL of all other processes. It equals the default, so that a busy machine does not cause an expiry. */
const LONG_TTL = '15s';

/** The environment of an example: an API server and processes, which are all cleaned up at the end. */
export class Stage implements AsyncDisposable {
  /** The embedded API server, or undefined if the example runs on the user's cluster. */
  readonly server: ApiServer | undefined;
  readonly directory: string;
  readonly #stack: AsyncDisposableStack;
  readonly #environment: Readonly<Record<string, string>>;

  private constructor(
    server: ApiServer | undefined,
    directory: string,
    stack: AsyncDisposableStack,
    kubeconfig: string,
  ) {
    this.server = server;
    this.directory = directory;
    this.#stack = stack;
    const { NODE_COMPILE_CACHE = join(directory, 'code') } = process.env;
    this.#environment = { KUBECONFIG: kubeconfig, NODE_COMPILE_CACHE };
  }

  /** Uses the cluster in `KUBECONFIG` if that is set. Otherwise starts an embedded API server. */
  static async start(): Promise<Stage> {
    await using stack = new AsyncDisposableStack();
    const directory = await mkdtemp(join(tmpdir(), 'leasehold-example-'));
    // Retry the removal. If its supervisor was killed, a lock server keeps writing to the directory until the server
    // exits.
    stack.defer(() => rm(directory, { recursive: true, force: true, maxRetries: 20 }));
    const { KUBECONFIG: given = '' } = process.env;
    const server =
      given === '' ? stack.use(await ApiServer.start({ lockServers: true })) : undefined;
    // A worker may have another working directory.
    const paths = given
      .split(delimiter)
      .filter(Boolean)
      .map((path) => resolve(path));
    const kubeconfig = server ? join(directory, 'kubeconfig') : paths.join(delimiter);
    if (server) await writeFile(kubeconfig, server.kubeconfig(), { mode: 0o600 });
    say(server ? 'on the embedded API server' : `on the cluster of KUBECONFIG, ${kubeconfig}`);
    return new Stage(server, directory, stack.move(), kubeconfig);
  }

  /** Registers a resource to be cleaned up at the end of the example. */
  use<T extends AsyncDisposable>(started: T): T {
    return this.#stack.use(started);
  }

  async worker(name: string, options: WorkerOptions): Promise<Worker> {
    const TTL = options.fault ? SHORT_TTL : LONG_TTL;
    const environment = { ...this.#environment, TTL, POD_NAME: name, ...options.environment };
    return this.use(await Worker.start(name, this.directory, { ...options, environment }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack[Symbol.asyncDispose]();
  }
}

export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
