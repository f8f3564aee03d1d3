import type { KeyboardSignal } from '../../cli-runtime/exit.ts';
import type { LiveProcess } from '../procfs.ts';
import type { HoldingsSnapshot } from './holdings.ts';

/**
 * When the watchdog terminates the command unless the lock is renewed. Times are milliseconds of {@link machineNow}.
 */
export interface Deadline {
  /** When the lock's validity ends and the watchdog sends SIGTERM. */
  readonly validUntil: number;
  readonly killAt: number;
}

export interface SignalPolicy {
  /**
   * Whether forwarded signals go to the command's process group, or only to its main process. By default they go to the
   * group, but a main process that is no shell gets SIGTERM first, and its group only after its exit.
   */
  readonly forwardTo: 'group' | 'command' | undefined;
  /** Whether the command starts with SIGHUP ignored. */
  readonly ignoresHangup: boolean;
  /** How long to wait for the processes that handle a forwarded SIGTERM, after it has killed the main process. */
  readonly cleanupTimeoutMs: number;
}

/** The watchdog waits for these processes, which handle a forwarded SIGTERM, or gives up and kills them. */
export interface CleanupReport {
  readonly type: 'cleanup-pending' | 'cleanup-timed-out';
  readonly names: readonly string[];
}

/** What distinguishes the processes of a command from others, besides its process group. */
export interface CommandOrigin {
  /** Name of an environment variable that only this command and its children have. */
  readonly mark: string;
  /** The process of `leasehold exec`. Undefined without `/proc`. */
  readonly exec: LiveProcess | undefined;
}

export interface CommandLine extends SignalPolicy, CommandOrigin {
  readonly command: string;
  readonly arguments: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /**
   * The command's stdin.
   *
   * - `terminal`: the command takes over the terminal.
   * - `none`: the command has no input, because leasehold runs as a background job.
   * - `inherit`: the command reads the stdin of leasehold.
   */
  readonly input: 'terminal' | 'inherit' | 'none';
  /** The descriptors above 2 that the command inherits. The watchdog has them under the same numbers. */
  readonly descriptors: readonly number[];
}

/** The shell that starts a command in the terminal. */
export interface Helper {
  readonly id: number;
  /** The watchdog's descriptor on which that shell reports. */
  readonly reportsFd: number;
}

export type ToWatchdog =
  | {
      readonly type: 'start';
      readonly line: CommandLine;
      readonly deadline: Deadline;
      readonly helper: Helper | undefined;
    }
  /** What to release if leasehold dies. */
  | { readonly type: 'holdings'; readonly holdings: HoldingsSnapshot }
  /** A second signal makes leasehold exit before its release. */
  | { readonly type: 'exiting' }
  | { readonly type: 'helper-exited' }
  | { readonly type: 'extend'; readonly deadline: Deadline }
  /** Terminate the command. While the lock is valid, later `extend` messages can still postpone the SIGKILL. */
  | { readonly type: 'end'; readonly killAt: number }
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export type FromWatchdog =
  /** The watchdog guards this process group. In a terminal, the command may start now. */
  | { readonly type: 'started'; readonly group: number }
  /** The command in the terminal was suspended, for example by Ctrl-Z. */
  | { readonly type: 'stopped'; readonly signal: number }
  | CleanupReport
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  /** The watchdog terminated the command, on request or because a deadline passed. All its processes have exited. */
  | {
      readonly type: 'terminated';
      /** As a shell reports it, and 0 if the command has not started. Undefined if it is unknown. */
      readonly exitCode: number | undefined;
      readonly wasKilled: boolean;
    }
  /** The command exited by itself, and all its processes have exited. */
  | {
      readonly type: 'ended';
      readonly code: number | null;
      readonly signal: NodeJS.Signals | null;
      /** Whether the watchdog had to terminate processes that the command left behind. */
      readonly leftovers: boolean;
      /** Whether the watchdog had to send SIGKILL to any process. */
      readonly wasKilled: boolean;
      /** A signal of the terminal that has reached the command, but not the process group of `leasehold exec`. */
      readonly keyboardSignal: KeyboardSignal | undefined;
    };

/**
 * Returns milliseconds on the machine's monotonic clock, which all processes share. `performance.now()` cannot be
 * compared between processes, because it starts at 0 in each process.
 */
export function machineNow(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}
