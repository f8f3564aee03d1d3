import { spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The program's sources, which Node can run. */
export const SOURCE = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
/** What the tests run: in `npm test` the build, which starts in half the time. */
export const MAIN = process.env.LEASEHOLD_PROGRAM ?? SOURCE;
const POLL_MS = 25;
/** Shorter than a test may take; see `vitest.config.ts`. */
const LONGEST_WAIT_MS = 240_000;

export interface Finished {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly output: string;
  readonly errors: string;
}

/** One run of the program. */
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
    // To write to a program that has just ended is no failure of a test.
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

  static start(words: readonly string[], environment: Readonly<Record<string, string>>): Program {
    return Program.spawn(process.execPath, [MAIN, ...words], environment);
  }

  static startInTerminal(
    words: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    return Program.spawnInTerminal([MAIN, ...words], environment);
  }

  /**
   * Node below `script`, which makes a terminal and passes on what it is given to type. The shell
   * of `script` gives way to the program: some shells, interrupted beside it by Ctrl-C, would end
   * with 130 whatever the program ends with.
   */
  static spawnInTerminal(
    words: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    const line = `exec ${[process.execPath, ...words].map(quoted).join(' ')}`;
    const shell = { SHELL: '/bin/sh' };
    return Program.spawn('script', ['-qefc', line, '/dev/null'], { ...shell, ...environment });
  }

  static spawn(
    command: string,
    words: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Program {
    return new Program(
      spawn(command, words, { env: { ...asUser(), ...environment }, stdio: 'pipe' }),
    );
  }

  /** Ends all that still run: what a failed test has left would keep the machine busy for the next ones. */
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

  /** Resolves with the match once the output has one. */
  printed(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#untilMatch(pattern, () => this.#output);
  }

  /** The same for stderr. */
  said(pattern: RegExp): Promise<RegExpExecArray> {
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

  /** Writes a line to a command that waits for one, and resolves when the program has ended. */
  goOn(): Promise<Finished> {
    this.write('go on\n');
    return this.finished;
  }

  /** Types, or writes to its stdin. */
  write(text: string): void {
    this.child.stdin?.write(text);
  }

  #untilMatch(pattern: RegExp, text: () => string): Promise<RegExpExecArray> {
    return eventually(`output that matches ${String(pattern)}`, () => {
      const match = pattern.exec(text());
      // An exit code may be there before the last of the output.
      if (!match && this.#isClosed) {
        throw new Error(`ended without ${String(pattern)}: ${this.#output}${this.#errors}`);
      }
      return match;
    });
  }
}

/** Whether the process runs; a zombie does not. */
export function isAlive(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${String(pid)}/stat`, 'latin1');
    return !/^ [ZX]/.test(stat.slice(stat.lastIndexOf(')') + 1));
  } catch {
    return false;
  }
}

/** The same for a shell: it prints `alive`. */
export function sayIfAlive(pid: number): string {
  return `grep -qs '^State:.[^ZX]' /proc/${String(pid)}/status && echo alive`;
}

/** The processes that `pid` has started and that run. */
export function childrenOf(pid: number): number[] {
  return readFileSync(`/proc/${String(pid)}/task/${String(pid)}/children`, 'latin1')
    .split(' ')
    .filter((id) => id.trim() !== '')
    .map(Number)
    .filter(isAlive);
}

/** The first of them. Never 0, by which a signal would go to the tests themselves. */
export function childOf(pid: number): number {
  const [child] = childrenOf(pid);
  if (child === undefined) throw new Error(`process ${String(pid)} has no child`);
  return child;
}

/** Looks until there is something to see, and resolves with it: what is neither false nor missing. */
export async function eventually<T>(
  what: string,
  look: () => T | Promise<T>,
): Promise<NonNullable<T>> {
  const deadline = performance.now() + LONGEST_WAIT_MS;
  for (;;) {
    const seen = await look();
    if (seen) return seen;
    if (performance.now() > deadline) throw new Error(`waited in vain for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/** An orphan would keep the pipes open: the child of a lock server does so for most of its TTL. */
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
    // The process has ended, or this system has no /proc.
    return [];
  }
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** What a person's shell has: in continuous integration Node finds that terminals have no colours. */
function asUser(): NodeJS.ProcessEnv {
  const { CI: _, ...environment } = process.env;
  return environment;
}
