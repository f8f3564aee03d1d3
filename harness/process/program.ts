import { spawn, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { childIdsOf, hasOtherThreads, stateOf } from './process-table.ts';
import { POLL_TIMEOUT_MS } from '../util/durations.ts';

/** The CLI's TypeScript entry point, which Node.js can run directly. */
export const SOURCE = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
/** The CLI that tests run. `npm test` uses the build, which starts in half the time. */
export const MAIN = process.env.LEASEHOLD_PROGRAM ?? SOURCE;
const POLL_MS = 25;

export interface Finished {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly output: string;
  readonly errors: string;
}

/** A running process, usually the leasehold CLI, and its captured output. */
export class Program {
  static readonly #running = new Set<ChildProcess>();
  readonly child: ChildProcess;
  readonly finished: Promise<Finished>;
  #output = '';
  #errors = '';
  #isClosed = false;

  private constructor(child: ChildProcess) {
    this.child = child;
    Program.#running.add(child);
    child.once('exit', () => Program.#running.delete(child));
    // Writing to a program that has just exited must not fail the test.
    child.stdin?.on('error', () => undefined);
    child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.#output += text));
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.#errors += text));
    this.finished = new Promise((resolve, reject) => {
      child.on('error', reject);
      child.on('close', (code, signal) => {
        this.#isClosed = true;
        resolve({ code, signal, output: this.#output, errors: this.#errors });
      });
    });
  }

  static start(args: readonly string[], environment: Readonly<Record<string, string>>): Program {
    return Program.spawn(process.execPath, [MAIN, ...args], environment);
  }

  static startInTerminal(
    args: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    return Program.spawnInTerminal([MAIN, ...args], environment);
  }

  /** Runs Node.js in a pseudo-terminal. */
  static spawnInTerminal(
    args: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    return Program.commandInTerminal([process.execPath, ...args], environment);
  }

  /**
   * Runs a command in a pseudo-terminal, using the `script` program, which forwards stdin to the terminal. `script`
   * starts a shell, and the shell execs the command. Without `exec`, some shells would exit with 130 on Ctrl-C and hide
   * the real exit code.
   */
  static commandInTerminal(
    words: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    const line = `exec ${words.map(quoted).join(' ')}`;
    const shell = { SHELL: '/bin/sh' };
    return Program.spawn('script', ['-qefc', line, '/dev/null'], { ...shell, ...environment });
  }

  static spawn(
    command: string,
    args: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    return new Program(
      spawn(command, args, { env: { ...environmentWithoutCi(), ...environment }, stdio: 'pipe' }),
    );
  }

  /** Kills all running programs, so that leftovers from a failed test do not slow down later tests. */
  static endAll(): void {
    for (const child of Program.#running) killTree(child);
  }

  get pid(): number {
    if (this.child.pid === undefined) throw new Error('the program did not start');
    return this.child.pid;
  }

  get output(): string {
    return this.#output;
  }

  get errors(): string {
    return this.#errors;
  }

  /** Waits until stdout matches the pattern, and returns the match. */
  printed(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#untilMatch(pattern, () => this.#output);
  }

  /** Waits until stderr matches the pattern, and returns the match. */
  printedToStderr(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#untilMatch(pattern, () => this.#errors);
  }

  /** Sends a signal, and resolves when the program has ended. */
  end(signal: NodeJS.Signals = 'SIGTERM'): Promise<Finished> {
    this.child.kill(signal);
    return this.finished;
  }

  /** Kills the program and its descendants, and resolves when they have ended. */
  killAll(): Promise<Finished> {
    if (Program.#running.has(this.child)) killTree(this.child);
    return this.finished;
  }

  /** Writes a line to stdin, to unblock a program that waits for input. Resolves when the program has ended. */
  goOn(): Promise<Finished> {
    this.write('go on\n');
    return this.finished;
  }

  /** Writes to the program's stdin, or types into its terminal. */
  write(text: string): void {
    this.child.stdin?.write(text);
  }

  /**
   * Presses a key in the program's terminal once all its processes are blocked, as they are for a human. A shell that has
   * just printed its prompt defers SIGINT until the next key, and one that has just forked may not handle it yet.
   */
  async press(key: string): Promise<void> {
    const isBusy = (pid: number): boolean => /^[RD]/.test(stateOf(pid));
    await eventually('an idle terminal', () => !descendantsOf(this.pid).some(isBusy));
    this.write(key);
  }

  #untilMatch(pattern: RegExp, text: () => string): Promise<RegExpExecArray> {
    return eventually(`output that matches ${String(pattern)}`, () => {
      const match = pattern.exec(text());
      // Wait for `close`, not `exit`: output may still arrive after the process has exited.
      if (!match && this.#isClosed) {
        throw new Error(`ended without ${String(pattern)}: ${this.#output}${this.#errors}`);
      }
      return match;
    });
  }
}

/**
 * Whether the process is running. A zombie counts only until its last thread has exited: until then its files stay
 * open, and its parent does not learn of the exit.
 */
export function isAlive(pid: number): boolean {
  return /^[^ZX]/.test(stateOf(pid)) || hasOtherThreads(pid);
}

/** Returns a shell command that prints `alive` if the process is running. It needs Linux. */
export function printIfAliveCommand(pid: number): string {
  return `grep -Eqs '^(State:.[^ZX]|Threads:.([2-9]|[0-9]{2}))' /proc/${pid}/status && echo alive`;
}

/** Returns the running child processes of `pid`. */
export function childrenOf(pid: number): number[] {
  return childIdsOf(pid).filter(isAlive);
}

/**
 * Returns the PID of the first child process, and throws if there is no child. Returning 0 would be dangerous, because
 * a signal to PID 0 would reach the test runner.
 */
export function childOf(pid: number): number {
  const [child] = childrenOf(pid);
  if (child === undefined) throw new Error(`process ${pid} has no child`);
  return child;
}

/** Polls until the callback returns a truthy value, and resolves with that value. */
export async function eventually<T>(
  what: string,
  poll: () => T | Promise<T>,
): Promise<NonNullable<T>> {
  const deadline = performance.now() + POLL_TIMEOUT_MS;
  for (;;) {
    const seen = await poll();
    if (seen) return seen;
    if (performance.now() > deadline) throw new Error(`timed out waiting for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/**
 * Kills a process and its descendants, because an orphaned descendant would keep the output pipes open. For example,
 * the child of a lock server keeps running for most of the TTL.
 */
function killTree(child: ChildProcess): void {
  const descendants = child.pid === undefined ? [] : descendantsOf(child.pid);
  child.kill('SIGKILL');
  for (const pid of descendants) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // The process has ended meanwhile.
    }
  }
}

function descendantsOf(pid: number): number[] {
  try {
    return childrenOf(pid).flatMap((child) => [child, ...descendantsOf(child)]);
  } catch {
    // The process has ended.
    return [];
  }
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** Returns the environment without `CI`, because Node.js disables terminal colours when that variable is set. */
function environmentWithoutCi(): NodeJS.ProcessEnv {
  const { CI: _, ...environment } = process.env;
  return environment;
}
