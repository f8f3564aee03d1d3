import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import { releaseCommand, removeHolder } from '../locks/lock-problem.ts';
import { ownerName, type ObservedEntry, type ObservedLock } from '../locks/observed-lock.ts';
import { backoffRemedy } from '../pod-locks/jobs.ts';
import { holderDeletion, holdingJob, preventRetry } from '../pod-locks/remedies.ts';
import type { Command, Remedy, RemedyStep } from '../problem.ts';
import { revokeSession, stopProcess, unreserveCommand } from '../remedies.ts';
import type { ProcessHolder, ReservationHolder } from './holder.ts';
import type { HolderState } from './state.ts';

/** Returns the steps that end a hold, given the holder's kind and state. */
export function holderRemedy(entry: ObservedEntry, lock: ObservedLock): Remedy {
  const { holder, state } = entry;
  switch (holder.kind) {
    case 'process':
      // A lock server has its own heartbeats, so a missed renewal of the session means nothing there.
      return state === 'live' || (state === 'silent' && lock.server !== undefined)
        ? endLiveProcess(holder, entry, lock)
        : [removeEnded(state, entry, lock)];
    case 'pod':
      return state === 'live' ? endPod(holder.pod, entry, lock) : [removeEnded(state, entry, lock)];
    case 'reservation':
      return endReservation(holder, lock.namespace);
  }
}

/** The part of {@link holderRemedy} for those who know only the holder. No wait and no signal ends a reservation. */
export function endReservation(holder: ReservationHolder, namespace: string): Remedy {
  const { lock, owner } = holder;
  const text = `if ${owner} has finished, end the reservation`;
  if (lock === null || (holder.edit && holder.attempt === null))
    return [{ text, command: removeSession(holder, namespace) }];
  switch (holder.edit) {
    case undefined:
    case 'ttl':
    case 'annotation':
      return [{ text, command: unreserveCommand({ lock, owner }, namespace) }];
    case 'entry':
    case 'reservation-label':
    case 'role-label': {
      const flags = ['--force', '--attempt', holder.attempt ?? '', '-n', namespace];
      const release: RemedyStep = { text, command: ['leasehold', 'release', lock, ...flags] };
      if (holder.edit !== 'role-label') return [release];
      return [
        release,
        { text: 'then delete its session', command: removeSession(holder, namespace) },
      ];
    }
  }
}

/** `revoke` changes only Leases with the role label. */
export function removeSession({ session, edit }: ReservationHolder, namespace: string): Command {
  return edit === 'role-label'
    ? ['kubectl', 'delete', 'lease', session, '-n', namespace]
    : revokeSession(session, namespace).command;
}

function endLiveProcess(holder: ProcessHolder, entry: ObservedEntry, lock: ObservedLock): Remedy {
  const who = ownerName(entry, lock);
  const text = lock.releaseRequests.has(entry.id)
    ? `a release was already requested, but ${who} decides whether to release. To request it again`
    : `if ${who} should have finished by now, request a release`;
  return [
    { text, command: releaseCommand(lock, '--ask') },
    stopProcess('if the holder hangs, restart it', holder, lock.namespace),
    removeHolder(
      'force the release only if the holder has exited and still holds the lock',
      lock,
      entry.id,
    ),
  ];
}

function endPod(pod: EntryPod, entry: ObservedEntry, lock: ObservedLock): Remedy {
  const backoff = lock.pods && backoffRemedy(lock.pods, entry);
  if (backoff) return backoff;
  const who = ownerName(entry, lock);
  // The entry may have been restored from another namespace's backup. Its Pod then works under another lock.
  if (pod.namespace !== lock.namespace) {
    return [
      {
        text: `check that ${who} really uses this lock in namespace ${lock.namespace}, and whether the Pod should have finished by now`,
        command: ['kubectl', 'describe', 'pod', pod.name, '-n', pod.namespace],
      },
    ];
  }
  const listedPod = lock.pods?.findPod(pod.uid);
  return [
    {
      text: `if ${who} should have finished by now, delete ${holdingJob(pod, listedPod) ? 'its Job' : 'that Pod'}`,
      command: holderDeletion(pod, listedPod),
    },
    ...(listedPod && !pod.job ? preventRetry(listedPod) : []),
  ];
}

function removeEnded(
  state: Exclude<HolderState, 'live'>,
  { id, session, lockDelay, restart }: ObservedEntry,
  lock: ObservedLock,
): RemedyStep {
  if (state === 'abandoned') return removeHolder('to free the lock now', lock, id);
  // A revocation does not shorten the delay.
  if (lockDelay > 0)
    return removeHolder(
      'free the lock now, but only if the holder has exited and has no writes in flight',
      lock,
      id,
    );
  switch (state) {
    case 'silent':
    case 'overdue':
    case 'restarted':
      // Without a proof, `revoke` must first watch whether the session renews.
      if (restart !== 'proven') return revokeSession(session, lock.namespace);
      return {
        ...revokeSession(session, lock.namespace, '--now'),
        text: 'to free all locks of that process',
      };
    case 'revoked':
    case 'missing':
      return removeHolder('if the holder has exited, free the lock', lock, id);
  }
}
