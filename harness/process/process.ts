import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { open, readFile } from 'node:fs/promises';
import { ClusterProcessError } from '../cluster/errors.ts';

// This script forks a watchdog and then execs the program. The program therefore keeps the script's PID, receives
// signals directly and sets the exit status. The watchdog reads from a pipe that only this Node.js process holds open.
// If the pipe closes before a line arrives, Node.js has died. The watchdog then kills the program and removes the
// program's directory.
const superviseScript = `
directory=$1; shift
(
  exec >/dev/null 2>&1
  read -r word <&3 && exit
  kill -9 $$
  sleep 1
  [ -z "$directory" ] || rm -rf "$directory"
) &
exec "$@" 3<&-
`;

export interface ProcessOptions {
  readonly command: string;
  readonly arguments: readonly string[];
  readonly cwd?: string | undefined;
  /** The file to which stdout and stderr are appended. By default, both go to pipes. */
  readonly logPath?: string;
  /** A directory to remove if this Node.js process dies while the child is running. */
  readonly directory?: string;
}

/** A child process that never outlives this Node.js process. */
export class SupervisedProcess {
  readonly child: ChildProcess;
  readonly exited: Promise<void>;
  readonly #options: ProcessOptions;

  private constructor(child: ChildProcess, options: ProcessOptions) {
    this.child = child;
    this.#options = options;
    this.exited = once(child, 'exit').then(() => {
      releaseWatchdog(child);
    });
    // Avoid an unhandled rejection, for example if the shell is missing. Callers that care await `exited`.
    this.exited.catch(() => undefined);
  }

  static async start(options: ProcessOptions): Promise<SupervisedProcess> {
    const log = options.logPath === undefined ? undefined : await open(options.logPath, 'a');
    try {
      const output = log?.fd ?? 'pipe';
      const child = spawn(
        '/bin/sh',
        ['-c', superviseScript, 'sh', options.directory ?? '', options.command].concat(
          options.arguments,
        ),
        {
          cwd: options.cwd,
          stdio: [log === undefined ? 'pipe' : 'ignore', output, output, 'pipe'],
          // Use a separate Unix session, so that Ctrl-C reaches only Node.js, which then stops the processes in order.
          detached: true,
        },
      );
      return new SupervisedProcess(child, options);
    } finally {
      await log?.close();
    }
  }

  get pid(): number {
    if (this.child.pid === undefined) {
      throw new ClusterProcessError(`${this.#options.command} did not start`);
    }
    return this.child.pid;
  }

  get running(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Sends the signal and waits until the process is gone. */
  async end(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    if (this.running) {
      this.signal(signal);
      await this.exited;
    }
  }

  /**
   * Polls until `isReady` returns true.
   *
   * @throws ClusterProcessError with the end of the log if the process exits or the timeout expires.
   */
  async waitUntil(isReady: () => Promise<boolean>, timeoutMilliseconds: number): Promise<void> {
    const deadline = performance.now() + timeoutMilliseconds;
    while (!(await isReady())) {
      const expired = performance.now() > deadline;
      if (expired || !this.running) {
        const reason = expired ? 'is not ready in time' : 'exited while starting';
        throw new ClusterProcessError(
          `${this.#options.command} ${reason}\n${await this.#logTail()}`,
        );
      }
      await new Promise((resolve) => setTimeout(resolve, pollMilliseconds));
    }
  }

  async #logTail(): Promise<string> {
    const { logPath } = this.#options;
    return logPath === undefined ? '' : (await readFile(logPath, 'utf8')).slice(-3000);
  }
}

const pollMilliseconds = 25;

/**
 * Stops the watchdog after the program has exited. Otherwise the watchdog could kill a later process that reuses the
 * PID.
 */
function releaseWatchdog(child: ChildProcess): void {
  const pipe = child.stdio[3];
  if (pipe !== null && pipe !== undefined && 'end' in pipe) {
    pipe.on('error', () => undefined);
    pipe.end('done\n');
  }
}
