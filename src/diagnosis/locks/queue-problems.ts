import { limitOf, mayHoldBeside, strictestOf } from '../../protocol/mode.ts';
import { isLockPaused } from '../../protocol/permits.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { endReservation, holderRemedy } from '../holder/remedy.ts';
import { counted, durationText, listed } from '../../util/text.ts';
import type { Remedy, RemedyStep } from '../problem.ts';
import { resizeCommand, revokeSession, stopProcess } from '../remedies.ts';
import { removeWaiter, type LockProblem } from './lock-problem.ts';
import {
  mayBeAlive,
  ownerName,
  waitingText,
  type ObservedEntry,
  type ObservedLock,
} from './observed-lock.ts';
import { REACTION_MS } from './stall.ts';

/** A queue that has moved within this time needs no explanation. */
const SHORT_WAIT_MS = 10_000;

/**
 * Explains why the queue of a lock does not advance although all its holders are working. Every stall that is not short
 * gets an explanation, if only `unexplained`.
 */
export function queueProblem(lock: ObservedLock, now: number): LockProblem | undefined {
  const { holders, queue, resized, movedAt: since = now } = lock;
  const [first] = queue;
  const next = queue.find(mayBeAlive);
  // `pod-locks` warns about Pods that the operator does not admit.
  const isLate = next !== undefined && !podOfEntry(next) && now - since > REACTION_MS;
  const base = { severity: isLate ? 'warning' : 'info', since } as const;
  if (isLockPaused(resized)) return { ...base, ...paused(lock) };
  if (!first) return undefined;
  if (next?.mode === 'permit' && next.weight > limitOf(next, resized)) {
    return { ...base, ...tooFewPermits(lock, next) };
  }
  // A lock server lists only some of the holders.
  const isHeld = next && (lock.server !== undefined || !mayHoldBeside(holders, next, resized));
  // A lower limit also slows a queue that moves.
  const limited = isHeld ? lowerLimit(lock, next) : undefined;
  if (limited) return { ...limited, severity: 'info', since };
  if (now - since < SHORT_WAIT_MS) return undefined;
  const stalled = `the queue of lock ${lock.name} has not moved for ${durationText((now - since) / 1_000)}`;
  const [oldest] = holders.toSorted((a, b) => (a.since ?? now) - (b.since ?? now));
  if (oldest && isHeld) {
    // `reservationNotes` explains this wait.
    if (oldest.holder.kind === 'reservation') return undefined;
    const names = holders.map((holder) => ownerName(holder, lock));
    return {
      kind: 'held-long',
      severity: 'info',
      since,
      entry: oldest,
      cause: `${stalled}: ${listed(names, 3)} ${names.length === 1 ? 'holds' : 'hold'} it, and ${waitingText(lock)}`,
      remedy: holderRemedy(oldest, lock),
    };
  }
  const who = ownerName(first, lock);
  if (first !== next) {
    const cause = `${stalled}: its first waiter ${who} has probably ended`;
    return {
      ...base,
      kind: 'waiter-ended',
      entry: first,
      cause,
      remedy: [endedWaiterStep(lock, first)],
    };
  }
  const cause = `${stalled}: the lock is available to ${who}, but that waiter does not take it, and the reason is unknown`;
  return {
    ...base,
    kind: 'unexplained',
    entry: first,
    cause,
    remedy: unexplainedRemedy(lock, first),
  };
}

function paused(lock: ObservedLock): Omit<LockProblem, 'severity'> {
  const { name, lease, namespace, pause } = lock;
  return {
    kind: 'lock-paused',
    cause: `lock ${name} is paused${pause?.by ? ` (by ${pause.by})` : ''}, and ${waitingText(lock)}`,
    remedy: [
      {
        text: 'to resume the lock',
        command: ['leasehold', 'resume', lease, '-n', namespace],
      },
    ],
  };
}

function tooFewPermits(lock: ObservedLock, entry: ObservedEntry): Omit<LockProblem, 'severity'> {
  const { name, lease, namespace, resized } = lock;
  const permits = Math.max(entry.weight, entry.of ?? 0);
  return {
    kind: 'too-few-permits',
    entry,
    cause: `lock ${name} has too few permits (${limitOf(entry, resized)}): its next waiter ${ownerName(entry, lock)} needs ${entry.weight}`,
    remedy: [
      {
        text: 'to raise the number of permits',
        command: resizeCommand(lease, namespace, permits, entry),
      },
    ],
  };
}

/** Names the holder or next waiter whose limit is below that of the others. */
function lowerLimit(
  lock: ObservedLock,
  next: ObservedEntry,
): Omit<LockProblem, 'severity'> | undefined {
  const { name, lease, namespace, holders, queue, resized, server } = lock;
  const entry = strictestOf([...holders, next], resized);
  if (!entry || [...holders, next].some(({ mode }) => mode !== 'permit')) return undefined;
  const isHolder = entry !== next;
  const others = [...queue.filter(mayBeAlive), ...(isHolder ? [] : holders)];
  const lowest = limitOf(entry, resized);
  const highest = Math.max(...others.map((other) => limitOf(other, resized)));
  if (highest <= lowest) return undefined;
  const who = ownerName(entry, lock);
  const override = {
    text: 'if that number is outdated, override it',
    command: resizeCommand(lease, namespace, highest, entry),
  };
  // A second resize would cancel the first.
  const mayResize = server === undefined && (!resized || resized.stated === entry.of);
  return {
    kind: 'lower-limit',
    entry,
    cause: `lock ${name} is limited to ${counted(lowest, 'permit')} by its ${isHolder ? 'holder' : 'next waiter'} ${who}, although others allow ${highest}, and ${waitingText(lock)}`,
    remedy: [
      { text: `the limit ends when ${who} has left, so no action is needed during a rollout` },
      ...(mayResize ? [override] : []),
      ...(isHolder ? holderRemedy(entry, lock) : []),
    ],
  };
}

function endedWaiterStep(lock: ObservedLock, { id, session, state }: ObservedEntry): RemedyStep {
  if (lock.server !== undefined)
    return { text: 'no action is needed: the lock server removes the waiter within seconds' };
  // The process of an abandoned attempt is alive, and may hold other locks.
  return state === 'missing' || state === 'abandoned'
    ? removeWaiter('remove the waiter from the queue', lock, id)
    : revokeSession(session, lock.namespace);
}

function unexplainedRemedy({ namespace }: ObservedLock, { holder: waiter }: ObservedEntry): Remedy {
  switch (waiter.kind) {
    case 'process': {
      const text = 'look for failed API requests in the log of the waiter';
      return [
        waiter.pod === null
          ? { text }
          : { text, command: ['kubectl', 'logs', waiter.pod, '-n', namespace] },
        stopProcess('if no request has failed, restart the waiter', waiter, namespace),
      ];
    }
    case 'pod': {
      const text = 'if this persists, check that the operator runs with Pod locks enabled';
      return [{ text, command: ['leasehold', 'doctor', '-n', namespace] }];
    }
    case 'reservation':
      return endReservation(waiter, namespace);
  }
}
