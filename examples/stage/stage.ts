import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ApiServer } from '../../src/testing/index.ts';
import { Worker, type WorkerOptions } from './worker.ts';

/** Of a process that is to fail: the example shows what happens when it has passed. A busy machine needs a longer one. */
const { SHORT_TTL = '3s' } = process.env;
/** Of the others: as long as it is by default, so that a machine that is busy is not taken for a failure. */
const LONG_TTL = '15s';

/** What an example runs on: an API server and processes, of which nothing is left afterwards. */
export class Stage implements AsyncDisposable {
  /** The embedded API server; undefined on a cluster of the user's. */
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

  /** On the cluster of `KUBECONFIG` if that is set, and else on an API server of its own. */
  static async start(): Promise<Stage> {
    await using stack = new AsyncDisposableStack();
    const directory = await mkdtemp(join(tmpdir(), 'leasehold-example-'));
    // A lock server whose supervisor was killed writes there until it has ended, too.
    stack.defer(() => rm(directory, { recursive: true, force: true, maxRetries: 20 }));
    const { KUBECONFIG: given = '' } = process.env;
    const server =
      given === '' ? stack.use(await ApiServer.start({ lockServers: true })) : undefined;
    const kubeconfig = server ? join(directory, 'kubeconfig') : given;
    if (server) await writeFile(kubeconfig, server.kubeconfig(), { mode: 0o600 });
    say(server ? 'on the embedded API server' : `on the cluster of KUBECONFIG, ${kubeconfig}`);
    return new Stage(server, directory, stack.move(), kubeconfig);
  }

  /** Ends with the stage. */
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
