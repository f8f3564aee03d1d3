import type { Worker } from '../../harness/process/worker.ts';

/** A group of servers in which a benchmark repeatedly kills some members. */
export interface KillableGroup {
  /** Starts a client process that continuously takes locks from these servers; see `steady-load.ts`. */
  worker(): Worker | Promise<Worker>;
  /** Kills the servers that the scenario targets, all at once, with SIGKILL. */
  kill(): Promise<void>;
  /** Called after the failover. Resolves when the group is complete and healthy again. */
  restore(): Promise<void>;
}
