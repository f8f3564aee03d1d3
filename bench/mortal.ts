import type { Worker } from '../harness/process/worker.ts';

/** Servers of which some are killed again and again. */
export interface Mortal {
  /** A process that uses them; see `steady.ts`. */
  worker(): Worker | Promise<Worker>;
  /** Ends what is to die by SIGKILL, all of it at once. */
  kill(): Promise<void>;
  /** Called when the others have taken over. Resolves when everything is as before. */
  restore(): Promise<void>;
}
