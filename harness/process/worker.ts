import { Child } from './child.ts';

interface WorkerRequest {
  readonly id: number;
  readonly name: string;
  readonly argument: unknown;
}

interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

/** A child process whose functions are called over IPC; see {@link serve}. */
export class Worker {
  readonly #child: Child<Reply, WorkerRequest>;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #calls = 0;

  constructor(program: string, execArgv: string[], inherited: NodeJS.ProcessEnv) {
    const settle = (reply: Reply): void => {
      this.#waiting.get(reply.id)?.(reply);
      this.#waiting.delete(reply.id);
    };
    this.#child = new Child(program, program, {}, settle, { inherited, execArgv });
    void this.#child.died.then(({ errors }) => {
      for (const id of this.#waiting.keys()) settle({ id, error: `the worker is gone: ${errors}` });
    });
  }

  // The caller declares the return type of the remote function.
  async call<T = void>(name: string, argument?: unknown): Promise<T> {
    if (!this.#child.running) throw new Error(`${name}: the worker is gone`);
    this.#calls += 1;
    const id = this.#calls;
    const { promise, resolve } = Promise.withResolvers<Reply>();
    this.#waiting.set(id, resolve);
    this.#child.send({ id, name, argument });
    const { error, result } = await promise;
    if (error !== undefined) throw new Error(`${name}: ${error}`);
    return result as T;
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** Calls the worker's `stop` function, and waits for the process to exit. */
  async stop(): Promise<void> {
    if (this.#child.running) await this.call('stop');
    await this.#child.died;
  }

  /** Sends SIGKILL, so the worker releases nothing. */
  async kill(): Promise<void> {
    this.#child.kill();
    await this.#child.died;
  }
}

type Functions = Record<string, (argument: never) => unknown> & { stop(): Promise<void> };

/** Called in the worker: serves calls to these functions until `stop` is called or the parent exits. */
export function serve(functions: Functions): void {
  process.on('disconnect', () => process.exit());
  process.on('message', ({ id, name, argument }: WorkerRequest) => {
    const reply = (rest: Omit<Reply, 'id'>): void => {
      process.send?.({ id, ...rest }, () => {
        if (name === 'stop') process.exit();
      });
    };
    void (async () => {
      try {
        const run = functions[name] as ((argument: unknown) => unknown) | undefined;
        if (!run) throw new Error('no such function');
        reply({ result: await run(argument) });
      } catch (error) {
        reply({ error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
      }
    })();
  });
}
