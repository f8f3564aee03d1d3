/** Judges what may happen if a person removes a holder, by a forced release or a revocation. */
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { MARGIN } from '../../protocol/validity.ts';
import { durationText } from '../../util/text.ts';
import type { Severity } from '../problem.ts';
import type { HolderEvidence } from './verdict.ts';

export interface Removal {
  /**
   * - `bad`: the holder may still rely on its lock.
   * - `warning`: it counts as dead, but may not know that yet.
   * - `info`: it has ended, or considers its lock lost.
   */
  readonly severity: Severity;
  /** Whole sentences. */
  readonly warnings: readonly string[];
}

/** The API server's timestamps have a resolution of one second. */
const RESOLUTION_MS = 1_000;
const ONLY_TOKEN = 'Only the fencing token then protects your data.';

/** For how many more ms a paused or partitioned process may rely on its locks. */
export function validityLeftMs(ttlMs: number, renewedAgoMs: number | undefined): number {
  const left = ttlMs * (1 - MARGIN) - (renewedAgoMs ?? 0) + RESOLUTION_MS;
  return renewedAgoMs !== undefined && left <= 0 ? 0 : Math.max(RESOLUTION_MS, left);
}

export function processRemoval(holder: HolderEvidence, now: number): Removal {
  const { state, restart, renewedAt, sessionTtl } = holder;
  if (state === 'abandoned' || restart === 'proven') return { severity: 'info', warnings: [] };
  if (state === 'live') {
    const soon = durationText(Math.ceil(sessionTtl / 3));
    const notices = `It keeps working until it notices that it has lost the lock: within ${soon}, or later if it cannot reach the API server.`;
    return { severity: 'bad', warnings: [`${notices} ${ONLY_TOKEN}`] };
  }
  if (state === 'missing') {
    const warning = `If its process still runs, it may keep working until its TTL has passed since the deletion. ${ONLY_TOKEN}`;
    return { severity: 'warning', warnings: [warning] };
  }
  // A revocation overwrites the time of the last renewal with its own, later one.
  const left = validityLeftMs(sessionTtl * 1_000, renewedAt && now - renewedAt);
  if (left === 0) {
    const warning = `Its locks have expired. If it was only frozen, it may still write when it resumes. ${ONLY_TOKEN}`;
    return { severity: 'info', warnings: [warning] };
  }
  const warning = `If its process still runs, it may keep working for another ${durationText(Math.ceil(left / 1_000))}. ${ONLY_TOKEN}`;
  return { severity: state === 'revoked' ? 'warning' : 'bad', warnings: [warning] };
}

/** A forced release grants the lock at once, whereas a revocation keeps the delay. */
export function skippedDelayWarning(lockDelaySeconds: number): string {
  return `This skips the holder's lockDelay of ${durationText(lockDelaySeconds)}: requests that it has already sent may take effect while the next holder works.`;
}

interface HoldingPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly job?: string | undefined;
  /** Whether the entry may have been restored from the backup of another namespace. */
  readonly mayBeCopied: boolean;
}

/**
 * A Pod that holds a lock by its label runs no code of leasehold, so it never notices its removal.
 *
 * @param read - the Pod of that name; undefined if it cannot be read
 */
export function podRemoval(
  holder: HoldingPod,
  read: LockingPod | 'missing' | undefined,
  lockNamespace: string,
): Removal & { readonly isDeletionSafer?: true } {
  const name = podText(holder, lockNamespace);
  const bad = (...warnings: string[]): Removal => ({ severity: 'bad', warnings });
  if (holder.job !== undefined && !holder.mayBeCopied) {
    return bad(
      `Job ${holder.job} holds the lock across its Pods. The next holder may find its work unfinished, or run concurrently with ${name}.`,
      'Delete the Job instead, with --cascade=foreground --wait=false: the operator releases the lock when its Pods have ended.',
    );
  }
  if (read === 'missing' || (read && read.uid !== holder.uid)) {
    const warning = `${name} is gone. If it was deleted by force, its containers may still run.`;
    return { severity: 'warning', warnings: [warning] };
  }
  if (read?.end === 'proven') return { severity: 'info', warnings: [`${name} has ended.`] };
  if (read ? read.lockNamespace !== lockNamespace : holder.mayBeCopied) {
    return bad(
      `${name} ${read ? 'uses' : 'might use'} a different lock, whose Lease is in another namespace. If this Lease was restored from a backup, it lists the Pod as a holder by mistake, and that entry is safe to remove.`,
      'If the Pod does hold this lock, it keeps running concurrently with the next holder.',
    );
  }
  if (read?.deletionDeadline !== undefined) {
    return bad(
      `${name} is terminating, but may keep running concurrently with the next holder. ${ONLY_TOKEN}`,
      `Make sure first that the Pod has stopped, or that node ${read.node} is shut down.`,
    );
  }
  const effect = read?.phase === 'Pending' ? 'may still start' : 'will keep running';
  return {
    ...bad(
      `${name} ${effect} concurrently with the next holder, and will not notice that it has lost the lock. ${ONLY_TOKEN}`,
      'Delete the Pod instead: the operator releases the lock when the Pod has ended.',
    ),
    isDeletionSafer: true,
  };
}
