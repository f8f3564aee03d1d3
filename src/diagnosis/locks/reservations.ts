import { reservedByText } from '../../protocol/reservation.ts';
import { durationText } from '../../util/text.ts';
import { editClause } from '../holder/name.ts';
import { holderRemedy } from '../holder/remedy.ts';
import type { LockProblem } from './lock-problem.ts';
import { mayBeAlive, waitingText, type ObservedLock } from './observed-lock.ts';

/** A reservation never expires, so the TTL of its waiter says nothing about how long a wait is normal. */
const MAX_WAIT_MS = 300_000;

/** Returns a note for each reservation, the oldest first, because that one is the most likely to be forgotten. */
export function reservationNotes(lock: ObservedLock, now: number): LockProblem[] {
  const isBlocking = lock.queue.some(mayBeAlive) && now - (lock.movedAt ?? now) > MAX_WAIT_MS;
  return lock.holders
    .flatMap((entry) => {
      const { holder, state, mode, since = now } = entry;
      if (holder.kind !== 'reservation' || (state !== 'live' && !holder.edit)) return [];
      const what = `${mode === 'permit' ? 'a permit of ' : ''}lock ${lock.name}`;
      const age = durationText(Math.max(0, now - since) / 1_000);
      return {
        kind: 'reserved',
        severity: holder.edit || isBlocking ? 'warning' : 'info',
        since,
        entry,
        cause: `${what} was reserved by ${reservedByText(holder)} ${age} ago${editClause(holder)}${holder.edit ? ';' : ', and'} ${waitingText(lock)}`,
        remedy: holderRemedy(entry, lock),
      } as const;
    })
    .sort((a, b) => a.since - b.since);
}
