import { FORMAT_VERSION } from '../../protocol/entry.ts';
import { durationText } from '../../util/text.ts';
import { holderRemedy } from '../holder/remedy.ts';
import type { HolderState } from '../holder/state.ts';
import { verdictText } from '../holder/verdict.ts';
import type { LockProblem } from './lock-problem.ts';
import {
  mayBeAlive,
  ownerName,
  waitingText,
  type ObservedEntry,
  type ObservedLock,
} from './observed-lock.ts';
import { REACTION_MS } from './stall.ts';

type NotLive = Exclude<HolderState, 'live'>;

/** Returns a problem unless the holder is visibly working, that is, renews its session. */
export function holderProblem(
  lock: ObservedLock,
  entry: ObservedEntry,
  now: number,
): LockProblem | undefined {
  const { holder, state } = entry;
  // `reservationNotes` explains an edited reservation, whose session does not show whether it ends.
  if (holder.kind === 'reservation' && holder.edit) return undefined;
  // A lock server has its own heartbeats, so a missed renewal of the session means nothing there.
  if (state === 'live' || (state === 'silent' && lock.server !== undefined)) return undefined;
  const cause = `${ownerName(entry, lock)} holds lock ${lock.name}, ${symptom(state, entry, now)}; ${waitingText(lock)}`;
  const base = {
    kind: `session-${state}`,
    severity: 'info',
    cause,
    entry,
    since: entry.since,
  } as const;
  if (lock.server !== undefined) {
    const text =
      'no action is needed: the lock server frees the lock after a few seconds without a heartbeat from that process';
    return { ...base, remedy: [{ text }] };
  }
  const waiter = lock.queue.find(mayBeAlive);
  if (entry.version > FORMAT_VERSION) {
    const text =
      'use the version of leasehold that wrote the holder annotation: older versions never change it';
    return {
      ...base,
      kind: 'holder-newer',
      severity: waiter ? 'warning' : 'info',
      remedy: [{ text }],
    };
  }
  const remedy = holderRemedy(entry, lock);
  if (!waiter) {
    const text =
      'no action is needed, because the lock is freed automatically when a process next waits for it';
    const [first, ...others] = remedy;
    return {
      ...base,
      severity: state === 'missing' ? 'warning' : 'info',
      remedy: [{ text }, { ...first, text: `optionally, ${first.text}` }, ...others],
    };
  }
  const until = removedAt(state, entry, waiter, now);
  if (now - until > REACTION_MS) {
    const late = `${cause}. ${ownerName(waiter, lock)} should have taken the lock over by now, and the reason is unknown`;
    return { ...base, severity: 'warning', cause: late, remedy };
  }
  // The remaining time does not count, because the holder blocks until the end.
  const isNotable =
    state === 'missing' || state === 'restarted' || takeoverMs(state, entry) > REACTION_MS;
  return { ...base, severity: isNotable ? 'warning' : 'info', until, remedy };
}

function symptom(state: NotLive, entry: ObservedEntry, now: number): string {
  const { lockDelay } = entry;
  const delay = lockDelay === 0 ? '' : ` (its lockDelay is ${durationText(lockDelay)})`;
  switch (state) {
    case 'silent':
    case 'overdue':
    case 'restarted':
      return `and ${verdictText(entry, now)}${delay}`;
    case 'revoked':
    case 'missing':
      return `but its session ${state === 'revoked' ? 'was revoked' : 'is missing'}${delay}`;
    case 'abandoned':
      return `but ${verdictText(entry, now)}`;
  }
}

/** How long a takeover takes from the holder's last sign of life. */
function takeoverMs(state: NotLive, { sessionTtl, lockDelay }: ObservedEntry): number {
  if (state === 'abandoned') return 0;
  return ((state === 'revoked' ? 0 : sessionTtl) + lockDelay) * 1_000;
}

/** Estimates when the waiter removes the holder. The time of a deletion is not stored, so it is assumed to be now. */
function removedAt(
  state: NotLive,
  holder: ObservedEntry,
  waiter: ObservedEntry,
  now: number,
): number {
  // A waiter does not trust timestamps, and counts from when it first saw the last renewal or the revocation.
  const watchedFrom =
    state === 'missing' || state === 'abandoned'
      ? now
      : Math.max(holder.renewedAt ?? 0, holder.since ?? 0, waiter.since ?? now);
  return watchedFrom + takeoverMs(state, holder);
}
