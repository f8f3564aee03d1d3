import { closeSync, openSync, writeSync } from 'node:fs';
import type { LeaseholdEvent } from '../../../src/index.ts';

export { monotonic } from '../../../harness/util/statistics.ts';

/**
 * One JSON line of a worker's history file. Times are milliseconds of CLOCK_MONOTONIC. All processes of a machine share
 * that clock, and the worker's simulated clock does not affect it. `call` is a sequence number within one process.
 */
export type Line = { readonly at: number } & Untimed;

export type Untimed =
  | { readonly type: 'begin'; readonly pid: number; readonly ttl: number }
  /** The worker is about to call `acquire()`, `tryAcquire()` or `downgrade()`, or to campaign in an election. */
  | {
      readonly type: 'wait';
      readonly call: number;
      readonly lock: string;
      readonly how: string;
      readonly beside?: Sharing | undefined;
    }
  /** The worker has acquired the lock at or before time `at`. The worker relies on the lock until time `until`. */
  | {
      readonly type: 'held';
      readonly call: number;
      readonly lock: string;
      readonly until: number;
      readonly fence: string;
      readonly beside?: Sharing | undefined;
    }
  /** The worker still holds the lock, and now relies on the lock until time `until`. */
  | { readonly type: 'still'; readonly call: number; readonly until: number }
  /** The worker is about to call `release()` or `downgrade()`. The checker treats the hold as ended at this time. */
  | { readonly type: 'release'; readonly call: number }
  | { readonly type: 'released'; readonly call: number }
  | { readonly type: 'lost'; readonly call: number; readonly reason: string }
  /** The call ended without acquiring the lock. */
  | ({ readonly type: 'unheld'; readonly call: number } & CallOutcome)
  /** About to increment the shared counter. */
  | { readonly type: 'add' }
  | { readonly type: 'added'; readonly sum: number }
  /** The worker starts the run of a scheduled job for this tick. */
  | { readonly type: 'run'; readonly tick: string; readonly fence: string }
  | { readonly type: 'event'; readonly event: EventLine }
  | { readonly type: 'closing' | 'closed' };

/** The outcome of a call: `DONE`, or the error code. */
export interface CallOutcome {
  readonly outcome: string;
  readonly detail?: string;
}

/**
 * Describes a non-exclusive use of a lock: a read lock, or permits of a semaphore. An exclusive lock has no `Sharing`
 * value.
 */
export type Sharing =
  | { readonly mode: 'shared' }
  | { readonly mode: 'permit'; readonly weight: number; readonly limit: number };

/** A library event, serialized as JSON. */
type EventLine = { readonly type: LeaseholdEvent['type'] } & Readonly<Record<string, unknown>>;

/** How a process was ended by SIGKILL. */
export interface Killed {
  /** The time just before the signal was sent. */
  readonly at: number;
  /** `supervised` means that the parent, `leasehold run`, survived and observed the exit. */
  readonly how: 'alone' | 'supervised' | 'with its supervisor';
}

/** One operating system process of a worker. A worker gets a new process each time it is killed and restarted. */
export interface WorkerProcess {
  /** The process name. For example, `w3.2` is the second process of worker `w3`. */
  readonly process: string;
  readonly killed?: Killed | undefined;
}

/** A fault that the test injected. */
export interface Fault {
  readonly kind: string;
  /** The name of the affected worker or server. API servers and etcd have the prefix `server:`. */
  readonly target: string;
  /** The time just before the fault started. */
  readonly at: number;
  /** When the fault ended. */
  readonly until: number;
  readonly detail?: string;
}

/** A history line, and the process that wrote it. */
export interface Entry {
  readonly from: WorkerProcess;
  readonly line: Line;
}

/** Writes lines synchronously, so that a SIGKILL right after the call loses nothing. */
export class HistoryWriter {
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, 'a');
  }

  write(line: Line): void {
    writeSync(this.#file, `${stringify(line)}\n`);
  }

  close(): void {
    closeSync(this.#file);
  }
}

/**
 * Returns the identity that a process passes to `connect()`. The session names of the process are derived from that
 * identity.
 */
export function identityOf(process: string): string {
  return process.replace('.', '-');
}

/** Returns the name of the worker that a process belongs to. */
export function workerOf(process: string): string {
  return process.split('.')[0] ?? process;
}

/** Returns the name of a worker's sidecar. */
export function sidecarOf(worker: string): string {
  return `${worker}-sidecar`;
}

function stringify(line: object): string {
  return JSON.stringify(line, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
}
