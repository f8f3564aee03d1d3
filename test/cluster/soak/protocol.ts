import type { Sample } from './sample.ts';

/** The settings of the client process. */
export interface ClientSettings {
  readonly kubeconfig: string;
  readonly milliseconds: number;
}

/** Messages from the client process to the test runner. */
export type FromClient =
  | { readonly type: 'sample'; readonly sample: Sample }
  | { readonly type: 'bury'; readonly lock: string }
  | {
      readonly type: 'end';
      readonly counts: Readonly<Record<string, number>>;
      readonly events: Readonly<Record<string, number>>;
      readonly warnings: readonly string[];
      /** Resources that are still active after all clients were closed, and were not active at the start. */
      readonly left: readonly string[];
      /** Sessions that clients reported they could not delete, because the API server was unreachable at `close`. */
      readonly unwritten: readonly string[];
    };

/** Message from the test runner to the client process: a dead process now holds this lock. */
export interface DeadHolderCreated {
  readonly buried: string;
}

/** A lock that the rival holds for the whole run. */
export const BLOCKED = 'blocked';
/** The number of additional locks that the rival holds. */
export const BLOCKED_ROW = 40;
export const SHARED = 'shared';
export const ELECTION = 'leader';
export const TTL_MS = 4_000;
export const ELECTION_TIMES = {
  leaseDuration: 3_000,
  renewDeadline: 2_000,
  retryPeriod: 400,
} as const;
