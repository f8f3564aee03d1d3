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
      /**
       * The names of sessions that clients could not delete, because the API server was unreachable during `close()`.
       */
      readonly unwritten: readonly string[];
    };

/** The test runner's reply to the client process. Confirms that the requested lock now exists and has a dead holder. */
export interface DeadHolderCreated {
  readonly buried: string;
}

/** The name of a lock that the competing client holds for the whole run. */
export const BLOCKED = 'blocked';
/** The number of further locks, named `blocked-N`, that the competing client holds for the whole run. */
export const BLOCKED_ROW = 40;
export const SHARED = 'shared';
export const ELECTION = 'leader';
export const TTL_MS = 4_000;
export const ELECTION_TIMES = {
  leaseDuration: 3_000,
  renewDeadline: 2_000,
  retryPeriod: 400,
} as const;
