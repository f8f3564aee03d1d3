/** Decides whether the holders and waiters ahead of a Pod are about to make room for it. */
import type { Entry } from '../../entry.ts';
import { MAX_POD_ENTRIES } from '../enqueue.ts';
import { podOfEntry } from '../entry.ts';
import type { JobName, LockingJob } from '../job.ts';
import type { WaitingPod } from '../locking-pod.ts';
import { hasRoomFor, waitersAhead } from '../wait-reason.ts';
import { obstacleOf } from './admission.ts';
import type { Draft } from './draft.ts';
import { jobKey, type Facts } from './facts.ts';
import { holdEnd } from './hold-end.ts';

/** The most Jobs of holders that are read for one timeout. */
const MAX_HOLDER_READS = 4;

interface HoldingJob extends JobName {
  /** Whether the Job's Pods in the lock have all ended. */
  readonly isIdle: boolean;
}

/** Whether the lock has no room for the Pod, even after all pending releases and grants. */
export function isBehindOthers(facts: Facts, pod: WaitingPod, olderPods: number): boolean {
  const { record, pods, admissions } = facts;
  if (!record) return false;
  const mayBeGranted = (entry: Entry): boolean => {
    const owner = podOfEntry(entry);
    if (!owner) return true;
    const waiter = pods.get(owner.uid);
    return waiter !== undefined && admissions.has(owner.uid) && !obstacleOf(facts, waiter);
  };
  const ahead = [...record.holders, ...waitersAhead(record, pod).filter(mayBeGranted)].filter(
    (entry) => !holdEnd(facts, entry) && !facts.isDeadProcess(entry),
  );
  // Any Pod of a Job can begin it.
  if (ahead.some((entry) => jobOf(facts, entry)?.uid === pod.ownerJob?.uid)) return false;
  // Older Pods may still fail their dry run. So they count only if they alone would fill the record.
  if (ahead.length > 0 && olderPods >= MAX_POD_ENTRIES) return true;
  return !hasRoomFor(pod.request, ahead, record.resized);
}

/**
 * Whether a holder is being stopped; undefined while Jobs are read. A Job shows that before its Pod does, for example
 * when a CronJob replaces a run.
 */
export function hasEndingHolder(draft: Draft, waiter: JobName): boolean | undefined {
  const { facts } = draft;
  const jobs = new Map<string, HoldingJob>();
  for (const entry of facts.record?.holders ?? []) {
    const isIdle = holdEnd(facts, entry) !== undefined;
    const owner = podOfEntry(entry);
    if (!owner || (isIdle && !owner.job)) continue;
    if (!isIdle && facts.pods.get(owner.uid)?.deletionDeadline !== undefined) return true;
    const job = jobOf(facts, entry);
    if (job && !(isIdle && jobs.has(jobKey(job)))) jobs.set(jobKey(job), { ...job, isIdle });
  }
  // An idle Job is read too: if it has finished, the next plan releases its lock.
  const ending = jobsToRead(draft, [...jobs.values()], waiter)?.map((job) => {
    const state = draft.read(job)?.state;
    return state && !job.isIdle && state !== 'active' && state !== 'unreadable';
  });
  return !ending || ending.includes(undefined) ? undefined : ending.includes(true);
}

/** Of many Jobs, selects those that are likely to end now. Undefined while the waiter's Job is read. */
function jobsToRead(
  draft: Draft,
  jobs: readonly HoldingJob[],
  waiter: JobName,
): readonly HoldingJob[] | undefined {
  if (jobs.length <= MAX_HOLDER_READS) return jobs;
  const own = draft.read(waiter, Infinity)?.job;
  if (!own) return undefined;
  const replaced = jobs.filter((job) => mayReplace(own, job));
  return [...replaced, ...jobs.filter(({ isIdle }) => isIdle)].slice(0, MAX_HOLDER_READS);
}

function mayReplace({ namespace, name, cronJob }: LockingJob, holder: JobName): boolean {
  if (holder.namespace !== namespace) return false;
  return holder.name === name || holder.name.replace(/-\d+$/, '') === cronJob?.name;
}

export function jobOf({ pods }: Facts, entry: Entry): JobName | undefined {
  const owner = podOfEntry(entry);
  if (!owner) return undefined;
  const pod = pods.get(owner.uid);
  // An orphaned Pod keeps running, although the Job in its entry is gone.
  const job = pod ? pod.ownerJob : owner.job;
  return job && { ...job, namespace: owner.namespace };
}
