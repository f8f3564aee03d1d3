import type { Worker } from '../harness/process/worker.ts';

/** A group of servers, some of which a benchmark kills repeatedly. */
export interface KillableGroup {
  /** Starts a client process; see `steady.ts`. */
  worker(): Worker | Promise<Worker>;
  /** Sends SIGKILL to all target processes at once. */
  kill(): Promise<void>;
  /** Called after the failover. Resolves when the group is complete and healthy again. */
  restore(): Promise<void>;
}
