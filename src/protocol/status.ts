import type { Lease } from './lease.ts';
import type { Metadata } from './metadata.ts';

export interface StatusOptions {
  /** Gives up reading. */
  readonly signal?: AbortSignal;
}

/** Who has something, and who waits for it: plain data, also for JSON, as `leasehold describe` shows it. */
export interface Status {
  /** The name that applications use. */
  readonly name: string;
  /** Whether anybody has it. False for a counter, a latch and a barrier. */
  readonly held: boolean;
  /**
   * As in `leasehold ls`, such as `held` or `free`; `led` for an election, `running` or `idle` for a job, `1 of 3 left` for
   * a latch. See `docs/cli.md`.
   */
  readonly state: string;
  /** Also the leader, the process that runs the job, or the members of a group. Of a lock server the first 100. */
  readonly holders: readonly StatusEntry[];
  /**
   * The first 100 who wait, in the order of grants. For an election these are the candidates with a `priority`, for a barrier
   * the parties that have arrived. Processes that wait for a latch are not known.
   */
  readonly queue: readonly StatusEntry[];
  /** How many hold it. */
  readonly holding: number;
  /** How many wait. */
  readonly waiting: number;
  /** Of a semaphore: how many permits are in use, and how many may be. Otherwise `null`. */
  readonly permits: { readonly held: number; readonly limit: number } | null;
  /** When this was so, by the API server's clock: RFC 3339. */
  readonly serverTime: string;
}

/** A process that holds something or waits for it. `null` means that a value is unknown or does not apply. */
export interface StatusEntry {
  /** Its `identity`, as for `connect`. */
  readonly process: string | null;
  readonly pod: string | null;
  /** The Lease of its heartbeat, as for `leasehold revoke`. */
  readonly session: string | null;
  /** Since when it holds or waits, by its own clock: RFC 3339. */
  readonly since: string | null;
  /**
   * For how many seconds it counts as alive without another renewal. Negative if it is overdue, `null` if it has ended.
   */
  readonly remainingSeconds: number | null;
  /** `exclusive`, `shared` (a reader or a member) or `permit`. */
  readonly mode: string | null;
  readonly permits: number | null;
  /** The fencing token, as text. */
  readonly fence: string | null;
  /** What it has said about itself. With `atMost`, `until` is the end of the hold. Of a leader, `value` is what it publishes. */
  readonly metadata: Metadata | null;
}

/** Reads what others have written. It needs no session. */
export interface StatusReader {
  /**
   * @param free - the Lease as it would be if nobody used it
   * @throws LeaseholdError `FOREIGN_LEASE` if the Lease is of another kind than `free`
   */
  ofLease(free: Lease, options?: StatusOptions): Promise<Status>;
  /**
   * @param lock - of this lock server
   * @param query - resolves with what the server tells of it
   */
  ofServed(
    lock: { readonly name: string; readonly server: string },
    query: () => Promise<unknown>,
    options?: StatusOptions,
  ): Promise<Status>;
}
