import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { SUPERVISOR_VARIABLE } from '../../src/client/announcement.ts';

const SETTINGS = 'LEASEHOLD_CHILD';
const MOST_ERRORS = 4_000;

/** How a child has ended. */
export interface Death {
  /** Of the kill, or else when the end was noticed. */
  readonly at: number;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** What it has written to stderr. */
  readonly errors: string;
}

interface ChildOptions {
  /** Besides that of this process. */
  readonly environment?: Readonly<Record<string, string>>;
  /** In place of that of this process. */
  readonly inherited?: NodeJS.ProcessEnv;
  readonly execArgv?: string[];
  /** A command that runs the program, such as `leasehold run --`. The program must call {@link joinParent}. */
  readonly supervisor?: readonly string[] | undefined;
}

/** A program in a process of its own: it has settings from its start, and each side sends the other messages. */
export class Child<Heard, Told extends object> {
  readonly name: string;
  /** Resolves when it has ended, and all that it has told was heard. */
  readonly died: Promise<Death>;
  /** Resolves with its first message, or when it has died before that. */
  readonly ready: Promise<void>;
  /** The program, or its supervisor. */
  readonly #child: ChildProcess;
  /** Of a supervised program, once it is ready. Until then, signals go to the supervisor. */
  #supervisedPid: number | undefined;
  #killedAt: number | undefined;
  #frozen = false;
  #isReady = false;

  constructor(
    name: string,
    program: string,
    settings: object,
    onMessage: (message: Heard) => void,
    { environment = {}, inherited = process.env, execArgv = [], supervisor }: ChildOptions = {},
  ) {
    this.name = name;
    const node = [process.execPath, ...execArgv, program];
    const [command = '', ...words] = supervisor ? supervised(supervisor, node) : node;
    this.#child = spawn(command, words, {
      serialization: 'advanced',
      stdio: supervisor ? ['ipc', 'ignore', 'pipe'] : ['ignore', 'ignore', 'pipe', 'ipc'],
      env: { ...inherited, ...environment, [SETTINGS]: JSON.stringify(settings) },
    });
    // A message to a process that has just died is lost with it.
    this.#child.on('error', () => undefined);
    this.died = this.#whenDead();
    this.ready = new Promise((resolve) => {
      this.#child.on('message', (message) => {
        if (supervisor) this.#supervisedPid ??= (message as { pid: number }).pid;
        this.#isReady = true;
        resolve();
        onMessage(message as Heard);
      });
      this.#child.once('close', () => resolve());
    });
  }

  get pid(): number {
    return this.#supervisedPid ?? this.#child.pid ?? 0;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  get frozen(): boolean {
    return this.#frozen;
  }

  kill(): void {
    this.#killedAt = performance.now();
    this.#signal('SIGKILL');
  }

  async killWithSupervisor(): Promise<void> {
    this.#killedAt = performance.now();
    if (this.running) await killTogether(this.#child, [this.pid]);
  }

  /** Whether there was a process to freeze. */
  freeze(): boolean {
    this.#frozen = this.#signal('SIGSTOP');
    return this.#frozen;
  }

  thaw(): void {
    this.#signal('SIGCONT');
    this.#frozen = false;
  }

  tell(message: Told): void {
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }

  #signal(name: NodeJS.Signals): boolean {
    return this.running && signal(this.pid, name);
  }

  async #whenDead(): Promise<Death> {
    let errors = '';
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-MOST_ERRORS);
    });
    const [code, signal] = (await once(this.#child, 'close')) as [number | null, NodeJS.Signals];
    return { at: this.#killedAt ?? performance.now(), code, signal, errors };
  }
}

/**
 * A supervisor passes on only stdin, stdout and stderr, so the channel for messages is stdin. Only the program may know
 * that: a supervisor in Node would read the messages itself.
 */
function supervised(supervisor: readonly string[], program: readonly string[]): string[] {
  return ['env', '-u', 'NODE_CHANNEL_FD', ...supervisor, 'env', 'NODE_CHANNEL_FD=0', ...program];
}

/** Kills a supervisor with what it has started. Resolves when it is gone, and what they had announced, too. */
export async function killTogether(
  supervisor: ChildProcess,
  started: readonly number[],
): Promise<void> {
  const announced = started.flatMap((pid) => announcementsOf(pid) ?? []);
  const gone = once(supervisor, 'exit');
  supervisor.kill('SIGKILL');
  for (const pid of started) signal(pid, 'SIGKILL');
  await gone;
  // Nobody is left to do it.
  for (const directory of announced) rmSync(directory, { recursive: true, force: true });
}

/** The directory of its supervisor, in memory that outlives both. */
function announcementsOf(pid: number): string | undefined {
  try {
    const environment = readFileSync(`/proc/${String(pid)}/environ`, 'utf8').split('\0');
    const variable = environment.find((one) => one.startsWith(`${SUPERVISOR_VARIABLE}=`));
    return variable?.slice(variable.indexOf(':') + 1);
  } catch {
    return undefined;
  }
}

/** Whether it was there. Never to pid 0, which means the group of this process. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    return pid > 0 && process.kill(pid, name);
  } catch {
    return false;
  }
}

/** In the program of a child: what it was started with. */
export function settingsOfChild(): unknown {
  return JSON.parse(process.env[SETTINGS] ?? '{}');
}

/** In the program of a child: reports that it is ready. The signal aborts when the parent asks it to finish. */
export function joinParent(): AbortSignal {
  // The parent is gone, however that came about. A process that is frozen learns of it when it goes on.
  process.on('disconnect', () => process.exit(1));
  process.send?.({ type: 'ready', pid: process.pid });
  const finishing = new AbortController();
  process.on('message', ({ type }: { type: string }) => {
    if (type === 'finish') finishing.abort();
  });
  return finishing.signal;
}
