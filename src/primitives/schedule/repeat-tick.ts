import { pause } from '../../util/clock.ts';
import { isSettled } from '../../protocol/unfinished-ticks.ts';
import type { RunEntry, RunRequest } from '../../protocol/schedule.ts';
import type { CasContext } from '../../kube/lease/compare-and-swap.ts';
import { awaitEnd, awaitRun, type AwaitOptions, type RequestOutcome } from './await-run.ts';
import { findJob, requestRun } from './pause-and-trigger.ts';

const POLL_MS = 1_000;
/** A job whose scheduled runs follow each other without a gap would otherwise keep the caller waiting for ever. */
const MAX_AWAITED_TICKS = 3;

interface RepeatOptions extends AwaitOptions {
  readonly onRequested?: () => Promise<void>;
}

/**
 * Runs a past tick. A request expires after a minute, so this first waits for the run in progress, and for the requests
 * of other callers. Sends one GET a second during that wait.
 *
 * @param name - the name of the job's Lease
 * @returns `not-begun` also if `signal` has aborted
 * @throws LeaseholdError if a write fails, or its outcome is unknown
 */
export async function repeatTick(
  casContext: CasContext,
  name: string,
  wanted: Omit<RunRequest, 'at'> & { readonly tick: number },
  { signal, canWaitFor, onWait, onRequested }: RepeatOptions,
): Promise<RequestOutcome> {
  const awaitedRuns = new Set<string>();
  const awaitedTicks = new Set<number>();
  const mustAwait = (run: RunEntry | undefined): run is RunEntry =>
    run !== undefined && !awaitedRuns.has(run.id) && awaitedTicks.size < MAX_AWAITED_TICKS;
  let hasExpired = false;
  for (let isNew = false; !signal?.aborted; isNew = true) {
    const job = await findJob(casContext, name);
    if (!job) return { kind: 'missing' };
    const { run, lease } = job.record;
    if (isSettled(job.record, wanted)) return { kind: 'settled', isNew };
    if (mustAwait(run)) {
      if (canWaitFor && !(await canWaitFor(run))) return { kind: 'behind', run };
      awaitedRuns.add(run.id);
      if (run.request === undefined) awaitedTicks.add(run.tick);
      onWait?.(run);
      await awaitEnd(casContext, name, run, signal);
      hasExpired = false;
      continue;
    }
    if (hasExpired) break;
    const request = await requestRun(casContext, name, { ...wanted, at: job.now() });
    if (!request) return { kind: 'missing' };
    // One run serves all callers of a tick, but a conditional request may start none.
    if (request.tick !== wanted.tick || (wanted.again && !request.again)) {
      await pause(casContext.clock, POLL_MS, signal);
      continue;
    }
    await onRequested?.();
    const outcome = await awaitRun(casContext, lease, request, { signal });
    if (outcome.kind !== 'not-begun') return outcome;
    // Another run may have begun first.
    hasExpired = true;
  }
  return { kind: 'not-begun' };
}
