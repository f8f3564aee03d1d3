import { holderOf, type HolderFields } from '../../diagnosis/holder/holder.ts';
import { holderName } from '../../diagnosis/holder/name.ts';
import { isGroup } from '../../inspect/lock-kinds.ts';
import type { PodLockView } from '../../inspect/pod-locks.ts';
import type { EntryView, LockView } from '../../inspect/views.ts';
import { counted, durationText } from '../../util/text.ts';
import { printable } from './escape.ts';

/** Texts about holders and waiters, for the CLI and the dashboard. This module also runs in the browser. */

/** Summarizes the holders of a lock: the session or Pod if there is one holder, otherwise a count. */
export function holdersText(view: LockView): string {
  const { mode, permits, holders, unreadableHolders, holding = holders.length } = view;
  if (permits) {
    const { held, limit, resized } = permits;
    return `${held} of ${counted(limit, 'permit')}${resized ? ' (resized)' : ''}`;
  }
  const [first, ...others] = holders.map((holder) => ownerText(holder, view.namespace));
  if (first === undefined) return unreadableHolders.length > 0 ? '?' : '-';
  if (isGroup({ holders })) return counted(holders.length, 'member');
  if (mode === 'shared') return counted(holding, 'reader');
  return others.length === 0 ? first : `${first} +${others.length}`;
}

/**
 * Says how many permits the programs of a semaphore are configured with.
 *
 * @param stated - the number to which a resize applies
 * @param numbers - those of the holders and waiters, which differ during a rollout
 */
export function configuredText(
  stated: number,
  numbers: readonly (number | null | undefined)[],
): string {
  const others = [...new Set(numbers.flatMap((one) => one ?? []))].filter((one) => one !== stated);
  if (others.length === 0) return `its programs are configured with ${stated}`;
  return `the resize applies to programs configured with ${stated}, and others are configured with ${others.toSorted((a, b) => a - b).join(' or ')}`;
}

/** Names the Pod, the reservation's owner or the session of a holder or waiter. */
export function ownerText(view: HolderFields, lockNamespace: string): string {
  return holderName(holderOf(view), 'table', lockNamespace);
}

/** Says how long a Pod holds its lock. */
export function podHoldText({ until, untilExited, atMostSeconds, job }: PodLockView): string {
  if (job !== undefined) return 'until its Job ends';
  const event = until === 'ready' ? 'it is ready' : untilExited && `container ${untilExited} exits`;
  if (atMostSeconds === null) return `until ${event ?? 'it ends'}`;
  return `${event ? `until ${event}, ` : ''}at most ${durationText(atMostSeconds)}`;
}

export function modeText({ mode, permits }: Pick<EntryView, 'mode' | 'permits'>): string {
  return permits === null ? mode : counted(permits, 'permit');
}

export function metadataText({ metadata }: Pick<EntryView, 'metadata'>): string | undefined {
  return metadata === null ? undefined : printable(JSON.stringify(metadata));
}
