import { closeSync, openSync, writeSync } from 'node:fs';
import type { LeaseholdEvent } from '../../../src/index.ts';

export { monotonic } from '../../../harness/util/statistics.ts';

/**
 * What a worker has done and seen, one JSON line each. Times are milliseconds of CLOCK_MONOTONIC,
 * which all processes of a machine share, whatever the worker's own clock says. `call` numbers the
 * calls of one process.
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
      readonly beside?: Company | undefined;
    }
  /** Holds, and found it valid before `at`; claims to hold until `until`. */
  | {
      readonly type: 'held';
      readonly call: number;
      readonly lock: string;
      readonly until: number;
      readonly fence: string;
      readonly beside?: Company | undefined;
    }
  /** Still valid while held: the claim reaches to `until` now. */
  | { readonly type: 'still'; readonly call: number; readonly until: number }
  /** Is about to call release, or downgrade; claims nothing from here on. */
  | { readonly type: 'release'; readonly call: number }
  | { readonly type: 'released'; readonly call: number }
  | { readonly type: 'lost'; readonly call: number; readonly reason: string }
  /** The call ended without a hold. */
  | ({ readonly type: 'unheld'; readonly call: number } & Told)
  /** About to add one to the counter that all share. */
  | { readonly type: 'add' }
  | { readonly type: 'added'; readonly sum: number }
  /** Begins the run of a tick. */
  | { readonly type: 'run'; readonly tick: string; readonly fence: string }
  | { readonly type: 'event'; readonly event: EventLine }
  | { readonly type: 'closing' | 'closed' };

/** What became of a call: `DONE`, or the code of the error. */
export interface Told {
  readonly outcome: string;
  readonly detail?: string;
}

/** Whom a hold may have beside it: other readers, or other permits. One without any is alone. */
export type Company =
  | { readonly mode: 'shared' }
  | { readonly mode: 'permit'; readonly weight: number; readonly limit: number };

/** An event of the library, as JSON carries it. */
type EventLine = { readonly type: LeaseholdEvent['type'] } & Readonly<Record<string, unknown>>;

/** How a process was ended by SIGKILL. */
export interface Killed {
  /** Before the signal was sent. */
  readonly at: number;
  /** `supervised`: its parent, `leasehold run`, was there to see it. */
  readonly how: 'alone' | 'supervised' | 'with its supervisor';
}

/** One process of a worker: a worker that was killed and started again has several. */
export interface WorkerProcess {
  /** Such as `w3.2`: the third start of worker 3. */
  readonly process: string;
  readonly killed?: Killed | undefined;
}

/** Something that the test did to the system. */
export interface Fault {
  readonly kind: string;
  /** A worker, or a server (`server:...`). */
  readonly target: string;
  /** Before it was begun. */
  readonly at: number;
  /** When it was over. */
  readonly until: number;
  readonly detail?: string;
}

/** A line, and the process that has written it. */
export interface Entry {
  readonly from: WorkerProcess;
  readonly line: Line;
}

/** Writes lines so that a SIGKILL right after the call loses none: the kernel has them. */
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

/** The identity under which a process connects: its sessions are called after it. */
export function identityOf(process: string): string {
  return process.replace('.', '-');
}

/** Which worker a process is a start of. */
export function workerOf(process: string): string {
  return process.split('.')[0] ?? process;
}

function stringify(line: object): string {
  return JSON.stringify(line, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  );
}
