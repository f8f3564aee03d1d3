import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Program } from '../process/program.ts';
import { selectedLanguages, type Language } from './languages.ts';

export type Arguments = Readonly<Record<string, string | number | bigint | boolean>>;

/** The fields of a response. `outcome` is `ok`, or the kind of the error. */
export type Response = { readonly outcome: string } & Readonly<Record<string, string>>;

/** One API of the Python, Go or Java client library. Python has a synchronous API and an asyncio API. */
export interface Api {
  readonly title: string;
  readonly language: Language;
  readonly args: readonly string[];
  /** Whether a call that waits for a lock can be cancelled. The synchronous Python API does not support that. */
  readonly canCancel: boolean;
}

/** The APIs of the selected languages. Python has two. */
export const APIS: readonly Api[] = selectedLanguages().flatMap((language) => [
  { title: language, language, args: [], canCancel: language !== 'python' },
  ...(language === 'python'
    ? [{ title: 'python asyncio', language, args: ['async'], canCancel: true }]
    : []),
]);

/**
 * A test program that reads commands from stdin and calls a client library. `test/clients/README.md` describes the
 * protocol.
 */
export class Driver implements AsyncDisposable {
  readonly program: Program;
  readonly #pending = new Map<string, (response: Response) => void>();
  /** Rejects when the driver has exited. */
  readonly #exit: Promise<never>;
  #sequence = 0;

  constructor(path: string, args: readonly string[], env: Readonly<Record<string, string>>) {
    this.program = Program.spawn(path, args, env);
    const { stdout } = this.program.child;
    if (stdout) createInterface({ input: stdout }).on('line', (line) => this.#receive(line));
    this.#exit = this.program.finished.then(({ errors }) => {
      throw new Error(`${path} exited: ${errors}`);
    });
    this.#exit.catch(() => undefined);
  }

  /** Starts a driver program that `test/clients/setup.ts` has built. */
  static start(api: Api, mode: 'real' | 'fake', env: Readonly<Record<string, string>>): Driver {
    const path = join(process.env.LEASEHOLD_DRIVERS ?? '', api.language, 'driver');
    return new Driver(path, [mode, ...api.args], env);
  }

  /** Sends a command to the driver, and resolves with the response. An error response does not reject the promise. */
  call(command: string, args: Arguments = {}): Promise<Response> {
    this.#sequence += 1;
    const sequence = String(this.#sequence);
    const received = new Promise<Response>((resolve) => this.#pending.set(sequence, resolve));
    const response = Promise.race([received, this.#exit]);
    // Avoid an unhandled rejection: a test may end without awaiting this response.
    response.catch(() => undefined);
    const fields = Object.entries(args).map(
      ([key, value]) => `${key}=${encodeURIComponent(String(value))}`,
    );
    this.program.write(`${[sequence, command, ...fields].join(' ')}\n`);
    return response;
  }

  /** Like `call`, but rejects if the response is an error. */
  async ok(command: string, args: Arguments = {}): Promise<Response> {
    const response = await this.call(command, args);
    if (response.outcome === 'ok') return response;
    throw new Error(`${command} failed with ${response.outcome}: ${response.message ?? ''}`);
  }

  /**
   * Sends a command that takes a callback, and resolves once the callback runs. Rejects if the command ends before that.
   *
   * @returns the response to `started`, and the pending response to the command
   */
  async enter(
    command: 'with' | 'lead' | 'job',
    args: Arguments & { readonly h: string },
  ): Promise<{ started: Response; result: Promise<Response> }> {
    const result = this.call(command, args);
    const ended = result.then((response) => {
      throw new Error(`${command} ended before its callback: ${JSON.stringify(response)}`);
    });
    const started = await Promise.race([this.ok('started', { h: args.h }), ended]);
    return { started, result };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.program.end('SIGKILL');
  }

  #receive(line: string): void {
    const [sequence = '', status = '', ...pairs] = line.split(' ');
    const fields = Object.fromEntries(new URLSearchParams(pairs.join('&')));
    this.#pending.get(sequence)?.({ ...fields, outcome: fields.kind ?? status });
    this.#pending.delete(sequence);
  }
}

/** The fencing token in a response. */
export function fenceOf({ fence = '' }: Response): bigint {
  if (!/^\d+$/.test(fence)) throw new Error(`"${fence}" is not a fencing token`);
  return BigInt(fence);
}

let names = 0;

/** Returns a unique name for a lock or a handle, so that test scenarios do not collide. */
export function unique(prefix: string): string {
  names += 1;
  return `${prefix}-${names}`;
}
