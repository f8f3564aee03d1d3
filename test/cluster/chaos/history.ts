import { closeSync, openSync, writeSync } from 'node:fs';
import type { LeaseholdEvent } from '../../../src/index.ts';

export { monotonic } from '../../../harness/util/statistics.ts';

/**
 * One JSON line of a worker's history. Times are milliseconds of CLOCK_MONOTONIC, which all processes of a machine
 * share, regardless of the worker's simulated clock. `call` is a sequence number within one process.
 */
export type Line = { readonly at: number } & Untimed;

export type Untimed =
  | { readonly type: 'begin'; readonly pid: number; readonly ttl: number }
  /** About to call acquire, tryAcquire, an election's acquire, or downgrade. */
  | {
      readonly type: 'wait';
      readonly call: number;
      readonly lock: string;
      readonly how: string;
      readonly beside?: Sharing | undefined;
    }
  /** The hold was found valid before `at`, and the process claims it until `until`. */
  | {
      readonly type: 'held';
      readonly call: number;
      readonly lock: string;
      readonly until: number;
      readonly fence: string;
      readonly beside?: Sharing | undefined;
    }
  /** The hold is still valid, and the claim now extends to `until`. */
  | { readonly type: 'still'; readonly call: number; readonly until: number }
  /** About to call release or downgrade. The claim ends here. */
  | { readonly type: 'release'; readonly call: number }
  | { readonly type: 'released'; readonly call: number }
  | { readonly type: 'lost'; readonly call: number; readonly reason: string }
  /** The call ended without a hold. */
  | ({ readonly type: 'unheld'; readonly call: number } & CallOutcome)
  /** About to increment the shared counter. */
  | { readonly type: 'add' }
  | { readonly type: 'added'; readonly sum: number }
  /** Begins the run of a tick. */
  | { readonly type: 'run'; readonly tick: string; readonly fence: string }
  | { readonly type: 'event'; readonly event: EventLine }
  | { readonly type: 'closing' | 'closed' };

/** The outcome of a call: `DONE`, or the error code. */
export interface CallOutcome {
  readonly outcome: string;
  readonly detail?: string;
}

/** How a hold is shared: with other readers, or with other permits. A hold without this value is exclusive. */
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

/** One process of a worker: a worker that was killed and started again has several. */
export interface WorkerProcess {
  /** Such as `w3.2`: the third start of worker 3. */
  readonly process: string;
  readonly killed?: Killed | undefined;
}

/** A fault that the test injected. */
export interface Fault {
  readonly kind: string;
  /** A worker, or a server (`server:...`). */
  readonly target: string;
  /** The time just before the fault started. */
  readonly at: number;
  /** When the fault ended. */
  readonly until: number;
  readonly detail?: string;
}

/** A line, and the process that has written it. */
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

/** The identity with which a process connects. Its session names are derived from it. */
export function identityOf(process: string): string {
  return process.replace('.', '-');
}

/** Returns the name of the worker that a process belongs to. */
export function workerOf(process: string): string {
  return process.split('.')[0] ?? process;
}

function stringify(line: object): string {
  return JSON.stringify(line, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
}
