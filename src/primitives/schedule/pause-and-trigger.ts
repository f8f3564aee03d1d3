import { pause } from '../../util/clock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import { LATE_MS } from '../../protocol/occasion.ts';
import {
  isPaused,
  parseSchedule,
  type Pausing,
  type RunEntry,
  type RunRequest,
  type ScheduleRecord,
} from '../../protocol/schedule.ts';
import { withPausing, withRequest } from '../../protocol/schedule-writes.ts';
import { compareAndSwap, type Workshop } from '../../kube/lease/compare-and-swap.ts';
import { foundBy } from '../../kube/status-error.ts';

/** A scheduled job, as the user saw it. */
export interface ShownJob {
  readonly record: ScheduleRecord;
  /** The API server's clock: milliseconds since the epoch. */
  readonly now: () => number;
}

/** `already`: the job was as wanted. `missing`: it has no Lease any more. */
export type JobChange = 'changed' | 'already' | 'missing';

export type RequestOutcome =
  /** `run` is undefined if its entry was replaced before this process saw it. */
  | { readonly kind: 'began'; readonly run: Pick<RunEntry, 'process' | 'tick'> | undefined }
  /** No process could begin the run in time, and none will, as the request was withdrawn. */
  | { readonly kind: 'not-begun' };

const LOOK_EVERY_MS = 200;

/**
 * Finds the schedule of a job. Sends one GET.
 *
 * @param name - the name of its Lease
 * @returns undefined if there is none
 * @throws LeaseholdError `FOREIGN_LEASE` or `UNREADABLE_RECORD`, or if it cannot be read
 */
export async function findJob(
  { api, clock }: Pick<Workshop, 'api' | 'clock'>,
  name: string,
): Promise<ShownJob | undefined> {
  const read = foundBy(await api.get(name), `job ${name}`);
  if (!read) return undefined;
  const readAt = clock.now();
  const { serverTime = clock.wall() } = read;
  return { record: parseSchedule(read.body), now: () => serverTime + clock.now() - readAt };
}

/**
 * Pauses or resumes a job. While it is paused, no process begins one of its ticks. A run that has begun goes on.
 *
 * @param name - the name of its Lease
 * @param at - the present time by the API server's clock
 * @param wanted - who pauses it, and why; undefined to resume it
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export function setPaused(
  workshop: Workshop,
  name: string,
  at: number,
  wanted: Pick<Pausing, 'by' | 'reason'> | undefined,
): Promise<JobChange> {
  return compareAndSwap<JobChange>(workshop, name, undefined, (lease, inDoubt) => {
    if (!lease) return { result: 'missing' };
    const record = known(parseSchedule(lease));
    if (isPaused(record) === (wanted !== undefined))
      return { result: inDoubt ? 'changed' : 'already' };
    const pausing = wanted
      ? { since: at, until: undefined, ...wanted }
      : { since: record.pausing?.since, until: at };
    return {
      write: () => workshop.api.replace(withPausing(record, pausing)),
      done: () => 'changed',
    };
  });
}

/**
 * Asks the processes that run a job to run it once. The first one that sees the request begins the run. If somebody else's
 * request is still open, the run is for both.
 *
 * @param name - the name of its Lease
 * @returns the request that is in the record; undefined if the job has no Lease any more
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export function requestRun(
  workshop: Workshop,
  name: string,
  request: RunRequest,
): Promise<RunRequest | undefined> {
  return compareAndSwap<RunRequest | undefined>(workshop, name, undefined, (lease, inDoubt) => {
    if (!lease) return { result: undefined };
    const record = known(parseSchedule(lease));
    const isOpen = record.request && request.at - record.request.at <= LATE_MS;
    if (isOpen) return { result: record.request };
    // It was written, and a process has begun the run, before its answer was lost.
    if (inDoubt && runOf(record, request)) return { result: request };
    return {
      write: () => workshop.api.replace(withRequest(record, request)),
      done: () => request,
    };
  });
}

/**
 * Waits until a process has begun the run, for as long as the request is open. Then withdraws it. Sends a GET every 200 ms.
 *
 * @throws LeaseholdError if the Lease cannot be read or written
 */
export async function awaitRun(
  workshop: Workshop,
  name: string,
  request: RunRequest,
): Promise<RequestOutcome> {
  const { api, clock } = workshop;
  const until = clock.now() + LATE_MS;
  while (clock.now() < until) {
    const found = foundBy(await api.get(name), `job ${name}`);
    const record = found && parseSchedule(found.body);
    if (record?.request?.id !== request.id) return { kind: 'began', run: runOf(record, request) };
    await pause(clock, LOOK_EVERY_MS);
  }
  return compareAndSwap<RequestOutcome>(workshop, name, undefined, (lease, inDoubt) => {
    const record = lease && parseSchedule(lease);
    if (record?.request?.id !== request.id) {
      const run = runOf(record, request);
      return { result: inDoubt && !run ? { kind: 'not-begun' } : { kind: 'began', run } };
    }
    return {
      write: () => api.replace(withRequest(record, undefined)),
      done: () => ({ kind: 'not-begun' }),
    };
  });
}

function runOf(record: ScheduleRecord | undefined, { id }: RunRequest) {
  if (!record) return undefined;
  return [record.run, record.last, ...record.earlier].find((run) => run?.request === id);
}

/** @throws LeaseholdError `UNREADABLE_RECORD` if a newer version has written it, which this one never changes */
function known(record: ScheduleRecord): ScheduleRecord {
  if (!record.isNewer) return record;
  throw new LeaseholdError(
    'UNREADABLE_RECORD',
    `a newer version of leasehold has written the schedule ${record.lease.metadata.name}: use that version`,
  );
}
