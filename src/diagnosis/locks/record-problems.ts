import { isKeptWhenEmpty } from '../../protocol/settle.ts';
import { runsClient } from '../holder/holder.ts';
import { processName } from '../holder/name.ts';
import type { Remedy } from '../problem.ts';
import { stopProcess, type ProcessRef } from '../remedies.ts';
import { releaseCommand, removeHolder, removeWaiter, type LockProblem } from './lock-problem.ts';
import { ownerName, type ObservedLock } from './observed-lock.ts';
import { REACTION_MS } from './stall.ts';

export function unreadableHolder(lock: ObservedLock): LockProblem | undefined {
  const { name, unreadableHolders } = lock;
  const [attempt] = unreadableHolders;
  if (attempt === undefined) return undefined;
  const { guess, remedy } = aboutProbableHolder(lock, attempt);
  return {
    kind: 'holder-unreadable',
    severity: 'bad',
    cause: `lock ${name} is blocked: the annotation of its holder ${unreadableHolders.join(', ')} cannot be read${guess}`,
    remedy,
  };
}

function aboutProbableHolder(
  lock: ObservedLock,
  attempt: string,
): { readonly guess: string; readonly remedy: Remedy } {
  const { probableHolder: holder, namespace } = lock;
  const removeAfter = (check: string): Remedy => [
    removeHolder(`${check}, and then remove it`, lock, attempt),
  ];
  const stopFirst = (process: ProcessRef) => ({
    guess: `. ${processName(process)} probably holds it, and is alive`,
    remedy: [
      stopProcess('stop the holder first, or the lock could have two holders', process, namespace),
      removeHolder('after the holder has exited, remove its annotation', lock, attempt),
    ] as const,
  });
  switch (holder?.kind) {
    case undefined:
      return { guess: '', remedy: removeAfter('find out who wrote the annotation') };
    case 'process':
      return stopFirst(holder);
    case 'pod':
      // The Pod may be in another namespace, which only the unreadable annotation has.
      return stopFirst({ session: holder.session, process: holder.pod.name, pod: null });
    case 'reservation':
      return {
        guess: `. ${holder.owner} probably has reserved it`,
        remedy: removeAfter(`make sure that ${holder.owner} no longer relies on the reservation`),
      };
  }
}

/** The annotations decide who holds a lock, so the edit blocks nothing. But its author may believe that it has the lock. */
export function editedHolder(lock: ObservedLock): LockProblem | undefined {
  if (lock.editedHolder === undefined) return undefined;
  const [entry] = lock.holders;
  const edit =
    lock.editedHolder === '' ? 'cleared' : `overwritten with ${JSON.stringify(lock.editedHolder)}`;
  const actual = entry ? `${ownerName(entry, lock)} still holds the lock` : 'the lock is free';
  const correction = 'the next grant corrects the field';
  return {
    kind: 'holder-edited',
    severity: 'warning',
    cause: `the holderIdentity of lock ${lock.name} was ${edit}, so kubectl shows the wrong holder: ${actual}`,
    remedy: [
      {
        text: 'if another library uses this Lease, give the lock another name, because the two do not exclude each other',
      },
      entry && runsClient(entry.holder)
        ? {
            text: `${correction}. To free the lock, ask its holder`,
            command: releaseCommand(lock, '--ask'),
          }
        : { text: correction },
    ],
  };
}

export function terminating({ name, isTerminating }: ObservedLock): LockProblem | undefined {
  if (!isTerminating) return undefined;
  return {
    kind: 'lock-terminating',
    severity: 'warning',
    cause: `lock ${name} is blocked: its Lease is being deleted, and waits for the removal of its finalizers`,
    remedy: [
      {
        text: 'wait until the lock has no holder, and then have the finalizers removed from its Lease',
      },
    ],
  };
}

export function unreadableWaiter(lock: ObservedLock): LockProblem | undefined {
  const [attempt] = lock.unreadableQueue;
  if (attempt === undefined) return undefined;
  return {
    kind: 'waiter-unreadable',
    severity: 'warning',
    cause: `an entry in the queue of lock ${lock.name} cannot be read, and is ignored`,
    remedy: [removeWaiter('remove the annotation', lock, attempt)],
  };
}

/** Detects a Lease without entries. Normally the last process that uses a lock deletes the Lease immediately. */
export function leftBehind(lock: ObservedLock, now: number): LockProblem | undefined {
  const {
    name,
    namespace,
    holders,
    queue,
    unreadableHolders,
    unreadableQueue,
    movedAt = now,
  } = lock;
  const isEmpty = [holders, queue, unreadableHolders, unreadableQueue].every(
    ({ length }) => length === 0,
  );
  const isKept = isKeptWhenEmpty(lock);
  if (!isEmpty || isKept || lock.beyondQueue > 0 || now - movedAt <= REACTION_MS) return undefined;
  const account = `system:serviceaccount:${namespace}:NAME`;
  return {
    kind: 'left-behind',
    severity: 'warning',
    cause: `lock ${name} has no holders or waiters, but its Lease was not deleted: the applications may lack the verb delete on leases, without which they cannot acquire this lock`,
    remedy: [
      {
        text: 'compare the RBAC Role of the applications with docs/operations/permissions.md',
        command: ['kubectl', 'auth', 'can-i', 'delete', 'leases', '-n', namespace, '--as', account],
      },
    ],
  };
}
