/** The messages between `leasehold exec` and its watchdog. Times are milliseconds of {@link machineNow}. */

export interface Deadline {
  /** When the watchdog sends SIGTERM, as the lock is not valid any more. */
  readonly validUntil: number;
  readonly killAt: number;
}

export interface CommandLine {
  readonly command: string;
  readonly arguments: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Name of an environment variable that only this command and its children have. */
  readonly mark: string;
  /**
   * `terminal`: the command takes over the terminal. `none`: it reads nothing, as leasehold runs in
   * the background of a terminal. `inherit`: it reads the stdin of leasehold.
   */
  readonly input: 'terminal' | 'inherit' | 'none';
}

export type ToWatchdog =
  | { readonly type: 'start'; readonly line: CommandLine; readonly deadline: Deadline }
  | { readonly type: 'extend'; readonly deadline: Deadline }
  /** End the command. As long as the lock is valid, `extend` may still follow. */
  | { readonly type: 'end'; readonly killAt: number }
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals }
  /** After `stopped`: continue the command, in the foreground or in the background of the terminal. */
  | { readonly type: 'resume'; readonly foreground: boolean };

export type FromWatchdog =
  | { readonly type: 'started'; readonly group: number }
  /** The command in the terminal was suspended, for example by Ctrl-Z. */
  | { readonly type: 'stopped' }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  /** The watchdog has ended it, because a deadline had passed or it was told to. None of its processes runs any more. */
  | { readonly type: 'terminated' }
  /** The command has ended by itself, and none of its processes runs any more. */
  | {
      readonly type: 'ended';
      readonly code: number | null;
      readonly signal: NodeJS.Signals | null;
      /** Whether processes that the command had left behind had to be ended. */
      readonly leftovers: boolean;
    };

/**
 * Milliseconds on the monotonic clock of the machine, which all processes share.
 * `performance.now()` starts at 0 in each process.
 */
export function machineNow(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}
