import { EventEmitter, once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { performance } from 'node:perf_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { Stage } from '../../examples/stage/stage.ts';
import type { Run, RunEvent } from './run.ts';

const WORKERS = ['A', 'B', 'C'] as const;
const TURN_MS = 3_000;
/** Long enough for a worker to join the queue, so that the workers wait in the order of their names. */
const BETWEEN_WAITERS_MS = 300;
/** How long the frozen worker stays frozen after another worker has taken over the lock. */
const ASLEEP_MS = 1_500;
const AFTERWARDS_MS = 2_300;
/** Timeout for each step. Only a program that hangs takes longer. */
const STEP_TIMEOUT_MS = 300_000;

const SIGNALS = { killed: 'SIGKILL', frozen: 'SIGSTOP', woken: 'SIGCONT' } as const;
/**
 * The built CLI, as in production. A supervisor that runs from the sources reacts more slowly, because it must load
 * many modules when the worker dies.
 */
const LEASEHOLD = new URL('../../dist/cli/main.js', import.meta.url).pathname;

/** Runs three workers on an embedded API server, kills one, freezes one, and records the events. */
export async function record(): Promise<Run> {
  // Never use the user's cluster.
  process.env.KUBECONFIG = '';
  await using stage = await Stage.start();
  await using database = await Database.start();
  for (const name of WORKERS) {
    const ready = database.next('ready');
    await stage.worker(name, {
      interpreter: [process.execPath, LEASEHOLD, 'run', '--', process.execPath],
      program: new URL('worker.ts', import.meta.url),
      environment: { NAME: name, DATABASE_URL: database.url },
    });
    await ready;
  }
  database.begin('A');
  await database.next('holds');
  database.begin('B');
  await pause(BETWEEN_WAITERS_MS);
  database.begin('C');
  await pause(TURN_MS - BETWEEN_WAITERS_MS);
  database.injectFault('A', 'killed');
  await database.next('holds');
  await pause(TURN_MS);
  // Freeze the worker before the response to its read request arrives. The worker then sends its write only after being
  // resumed.
  database.moments.once('read', () => database.injectFault('B', 'frozen'));
  await database.next('holds');
  await pause(ASLEEP_MS);
  database.injectFault('B', 'woken');
  await database.next('refused');
  await pause(AFTERWARDS_MS);
  return { workers: WORKERS, events: database.events, milliseconds: database.now() };
}

/** A minimal fake database that rejects writes with a stale fencing token, and records what happens to the workers. */
class Database implements AsyncDisposable {
  readonly events: RunEvent[] = [];
  /** Emits `refused` for a rejected request, and otherwise the name of the request. */
  readonly moments = new EventEmitter();
  readonly #workers = new Map<string, { readonly pid: number; readonly ready: ServerResponse }>();
  readonly #server = createServer((request, response) => {
    const [, worker = '', operation = '', value = ''] = (request.url ?? '').split('/');
    // Disable keep-alive: a worker that was frozen would reuse a closed connection.
    response.setHeader('connection', 'close');
    this.#respond(worker, operation, value, response);
  });
  #highestFence = 0n;
  /** When the first worker acquired the lock. */
  #startedAt: number | undefined;

  static async start(): Promise<Database> {
    const database = new Database();
    await once(database.#server.listen(0, '127.0.0.1'), 'listening');
    return database;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  now(): number {
    this.#startedAt ??= performance.now();
    return performance.now() - this.#startedAt;
  }

  /** Lets the worker request the lock. */
  begin(worker: string): void {
    this.#workers.get(worker)?.ready.end();
  }

  injectFault(worker: string, how: keyof typeof SIGNALS): void {
    this.#record(worker, how);
    // Signal only the worker, so that its supervisor has to detect the exit.
    process.kill(this.#workers.get(worker)?.pid ?? NaN, SIGNALS[how]);
    if (how === 'killed') this.#workers.delete(worker);
  }

  async next(moment: string): Promise<void> {
    await once(this.moments, moment, { signal: AbortSignal.timeout(STEP_TIMEOUT_MS) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { pid } of this.#workers.values()) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    }
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, 'close');
  }

  #respond(worker: string, operation: string, value: string, response: ServerResponse): void {
    if (operation === 'ready') {
      // Delay the response until `begin` is called.
      this.#workers.set(worker, { pid: Number(value), ready: response });
      this.moments.emit('ready');
      return;
    }
    const fence = BigInt(value);
    const isLate = fence < this.#highestFence;
    if (!isLate) this.#highestFence = fence;
    if (operation === 'holds') this.#record(worker, 'holds');
    if (isLate) {
      this.#record(worker, 'refused');
      // Forget the worker, because it exits now and its PID may be reused. The cleanup could otherwise kill an
      // unrelated process.
      this.#workers.delete(worker);
    }
    this.moments.emit(isLate ? 'refused' : operation);
    response.writeHead(isLate ? 409 : 200).end();
  }

  #record(worker: string, type: RunEvent['type']): void {
    this.events.push({ at: this.now(), worker, type });
  }
}
