import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { SupervisedProcess } from '../../harness/process/process.ts';

const FROM_SOURCE = new URL('from-source.ts', import.meta.url).href;
const FAULT = new URL('fault.ts', import.meta.url).href;

export interface Fault {
  /** The process receives the signal right after it prints this text. */
  readonly after: string;
  readonly signal: 'SIGSTOP' | 'SIGKILL';
}

export interface WorkerOptions {
  /** The program of the example. */
  readonly program: URL;
  /** The interpreter and its options. Default: Node.js. */
  readonly interpreter?: readonly string[];
  /** Whether `printed()` and `onLine` also receive the lines of stderr, as in the log of a container. */
  readonly logsErrors?: boolean;
  readonly cwd?: string;
  readonly words?: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly fault?: Fault | undefined;
  /** Called for each line that the process prints. */
  readonly onLine?: (line: string) => void;
}

/** One process of an example. It plays the role of a Pod. */
export class Worker implements AsyncDisposable {
  readonly name: string;
  /** Resolves when the process exits. Rejects with its stderr if the exit code is not 0. */
  readonly finished: Promise<void>;
  readonly #process: SupervisedProcess;
  readonly #lines: string[] = [];
  readonly #onLine: (line: string) => void;
  #changed = Promise.withResolvers<undefined>();
  #hasExited = false;

  private constructor(name: string, child: SupervisedProcess, onLine: (line: string) => void) {
    this.name = name;
    this.#process = child;
    this.#onLine = onLine;
    this.finished = this.#untilFinished();
    // Avoid an unhandled rejection: not every caller awaits `finished`.
    this.finished.catch(() => undefined);
  }

  /**
   * Starts a process of the example.
   *
   * @param directory - a directory to remove if the calling process is killed
   */
  static async start(name: string, directory: string, options: WorkerOptions): Promise<Worker> {
    const { program, words: args = [], environment, fault, onLine = () => undefined } = options;
    const node = [process.execPath, '--import', FROM_SOURCE, ...(fault ? ['--import', FAULT] : [])];
    const failing = fault && { FAULT_AFTER: fault.after, FAULT_SIGNAL: fault.signal };
    const variables = Object.entries({ ...environment, ...failing });
    const child = await SupervisedProcess.start({
      command: 'env',
      arguments: [
        ...variables.map(([variable, value]) => `${variable}=${value}`),
        ...(options.interpreter ?? node),
        fileURLToPath(program),
        ...args,
      ],
      cwd: options.cwd,
      directory,
    });
    const worker = new Worker(name, child, onLine);
    if (options.logsErrors) worker.#listen(child.child.stderr);
    return worker;
  }

  /** Waits for the first printed line that matches the pattern, and returns the match. */
  async printed(pattern: RegExp): Promise<RegExpExecArray> {
    for (;;) {
      for (const line of this.#lines) {
        const match = pattern.exec(line);
        if (match) return match;
      }
      if (this.#hasExited) {
        await this.finished;
        throw new Error(`${this.name} ended without ${String(pattern)}: ${this.#lines.join('\n')}`);
      }
      await this.#changed.promise;
    }
  }

  /** Returns the number of printed lines that match the pattern. */
  count(pattern: RegExp): number {
    return this.#lines.filter((line) => pattern.test(line)).length;
  }

  signal(signal: NodeJS.Signals): void {
    this.#process.signal(signal);
  }

  /** Uses SIGKILL, because a frozen process does not handle other signals. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.end('SIGKILL');
  }

  async #untilFinished(): Promise<void> {
    const { child } = this.#process;
    let errors = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (errors += text));
    this.#listen(child.stdout);
    const [code, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
    this.#hasExited = true;
    this.#changed.resolve(undefined);
    if (code !== 0 && signal === null) {
      throw new Error(`${this.name} failed with exit code ${String(code)}:\n${errors}`);
    }
  }

  #listen(input: Readable | null): void {
    if (input) createInterface({ input }).on('line', (line) => this.#addLine(line));
  }

  #addLine(line: string): void {
    this.#lines.push(line);
    this.#onLine(line);
    this.#changed.resolve(undefined);
    this.#changed = Promise.withResolvers<undefined>();
  }
}
