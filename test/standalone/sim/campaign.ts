import { EMPTY_TALLY, sum, type Tally } from './scenario.ts';
import { simulate, traceTimers, type Failure, type Run } from './simulate.ts';
import { runInThreads } from './threads.ts';

export interface CampaignOptions {
  readonly first: number;
  readonly seeds: number;
  /**
   * The limit on the total number of simulated operations. When the finished seeds have reached this limit, no new seed
   * starts.
   */
  readonly operations: number;
  readonly minutes: number;
  readonly scenario: string | undefined;
  readonly workers: number;
  /** If true, no new seed starts after a failure. */
  readonly bail: boolean;
  /** Receives each failure at once. The campaign does not keep them, because their timelines are large. */
  readonly onFailure: (failure: Failure) => void;
}

export interface Outcome {
  readonly tally: Tally;
  readonly seconds: number;
}

/** A task for a worker thread: one seed. */
export interface Job {
  readonly seed: number;
  readonly scenario: string | undefined;
}

/** Runs consecutive seeds until a limit is reached. */
export async function campaign(options: CampaignOptions): Promise<Outcome> {
  const { first, seeds, operations, minutes, scenario, workers, bail, onFailure } = options;
  const startedAt = performance.now();
  let tally = EMPTY_TALLY;
  let isStopped = false;
  let next = first;
  const nextJob = (): Job | undefined => {
    const late = performance.now() - startedAt > minutes * 60_000;
    if (isStopped || late || next >= first + seeds || tally.operations >= operations)
      return undefined;
    next += 1;
    return { seed: next - 1, scenario };
  };
  const onResult = (run: Run): void => {
    tally = sum(tally, run.tally);
    if (!run.failure) return;
    isStopped = bail;
    onFailure(run.failure);
  };
  const { stackTraceLimit } = Error;
  if (seeds === 1) traceTimers();
  // Disable stack traces for speed. Each simulated timeout creates an Error, and capturing millions of stack traces is
  // slow.
  else Error.stackTraceLimit = 0;
  if (workers === 1) {
    for (let job = nextJob(); job; job = nextJob())
      onResult(await simulate(job.seed, job.scenario));
  } else {
    await runInThreads(new URL('./worker.ts', import.meta.url), workers, { nextJob, onResult });
  }
  Error.stackTraceLimit = stackTraceLimit;
  return { tally, seconds: (performance.now() - startedAt) / 1_000 };
}
