import type { Entry } from '../../entry.ts';
import { podOfEntry, type EntryPod } from '../entry.ts';
import type { JobHold } from '../job-hold.ts';
import { MAX_JOB_IDLE_MS, unconfirmedHoldMs, type PodReleaseReason } from '../release-rules.ts';
import type { Draft } from './draft.ts';
import type { Facts } from './facts.ts';

/** The Job controller reports a Job's end about a second after its last Pod. A longer gap is a backoff. */
const IDLE_POLL = { earlyMs: 250, earlyForMs: 3_000, lateMs: 2_000 };

/** The end of a Pod depends on no Job, so the state of a Job can only delay a release. */
type PodFacts = Pick<Facts, 'now' | 'namespace' | 'pods' | 'holds'>;

/**
 * Returns why the entry's Pod no longer needs it. Every reason is final, so a stale cache can only delay a release.
 * Undefined if the entry must stay, or does not belong to a Pod.
 */
export function holdEnd(facts: PodFacts, entry: Entry): PodReleaseReason | undefined {
  const owner = podOfEntry(entry);
  if (!owner) return undefined;
  const { pods, holds, namespace, now } = facts;
  const pod = pods.get(owner.uid);
  if (pods.hasEnded(owner.uid)) return 'ended';
  if ((owner.lockNamespace ?? namespace) !== namespace) return 'copied';
  if (owner.untilReady && pod?.isReady && !pod.isGated) return 'ready';
  if (pod?.finishedContainers.some((name) => name === owner.untilExited)) return 'exited';
  const { limitAt = Infinity, isOutOfService } = holds.get(owner.uid) ?? {};
  if (isOutOfService) return 'out-of-service';
  if (now >= limitAt) return 'at-most';
  return now >= graceEndsAt(facts, entry, owner) ? 'unconfirmed' : undefined;
}

/** The times at which the hold can end without a watch event. */
export function holdDeadlines(facts: PodFacts, entry: Entry): (number | undefined)[] {
  const owner = podOfEntry(entry);
  if (!owner || holdEnd(facts, entry)) return [];
  const { limitAt, recheckAt, nodeCheckAt } = facts.holds.get(owner.uid) ?? {};
  return [limitAt, recheckAt, nodeCheckAt, graceEndsAt(facts, entry, owner)];
}

function graceEndsAt({ holds, pods }: PodFacts, entry: Entry, owner: EntryPod): number {
  const { goneSince = Infinity, graceSeconds = 0 } = holds.get(owner.uid) ?? {};
  // Only waiters have `seen`. The operator has not ungated the Pod of a waiter, so nothing can still be running.
  if (entry.seen !== undefined) return goneSince;
  const holdMs = unconfirmedHoldMs({
    graceSeconds: Math.max(owner.graceSeconds, graceSeconds),
    hasStarted: pods.hasStarted(owner.uid),
  });
  return goneSince + holdMs;
}

/** Like {@link holdEnd}, for the entry that outlasts the Pods of a Job while that Job may still create one. */
export function jobHoldEnd(draft: Draft, { job, entries }: JobHold): PodReleaseReason | undefined {
  const { facts } = draft;
  const end = holdEnd(facts, entries[0]);
  if (!entries.every((entry) => holdEnd(facts, entry))) return end;
  const since = Math.max(
    ...entries.map((entry) => facts.holds.get(podOfEntry(entry)?.uid ?? '')?.endedAt ?? facts.now),
  );
  const idleMs = facts.now - since;
  const intervalMs = idleMs < IDLE_POLL.earlyForMs ? IDLE_POLL.earlyMs : IDLE_POLL.lateMs;
  const reading = draft.read(job, Math.min(intervalMs, idleMs));
  if (!reading) return undefined;
  if (reading.state !== 'active' && reading.state !== 'unreadable') return end;
  draft.requeueBy(reading.at + intervalMs);
  return idleMs >= MAX_JOB_IDLE_MS ? 'job-idle' : undefined;
}
