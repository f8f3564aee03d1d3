import { LeaseholdError } from '../../util/errors.ts';
import {
  HOLDER_PREFIX,
  QUEUE_PREFIX,
  parseRecord,
  type LockRecord,
} from '../../protocol/record.ts';
import type { LeaseView } from '../../kube/lease/lease-view.ts';
import type { Attempt, LockTarget } from './context.ts';

/** Where an attempt is in the record as it was last seen. */
export type Place =
  | { readonly kind: 'missing' }
  | { readonly kind: 'holding'; readonly version: bigint }
  | { readonly kind: 'absent'; readonly record: LockRecord; readonly version: bigint }
  | {
      readonly kind: 'waiting';
      readonly record: LockRecord;
      readonly version: bigint;
      /** How many entries wait before it. */
      readonly index: number;
    };

/**
 * @throws LeaseholdError `FOREIGN_LEASE`; `UNREADABLE_RECORD` when the annotation of a holder cannot
 * be read, so that nobody can tell whether it still holds
 */
export function place(view: LeaseView, attempt: Attempt): Place {
  const lease = view.state()?.lease;
  if (!lease) return { kind: 'missing' };
  const record = parseRecord(lease);
  const version = view.version;
  const { id, session } = attempt;
  const holder = record.holders.find((entry) => entry.id === id);
  if (holder && holder.session === session.name && holder.sessionUid === session.uid) {
    return { kind: 'holding', version: holder.fence ?? version };
  }
  checkReadable(record);
  const index = record.queue.findIndex((entry) => entry.id === id);
  return index === -1
    ? { kind: 'absent', record, version }
    : { kind: 'waiting', record, version, index };
}

function checkReadable(record: LockRecord): void {
  const unreadable = record.unreadableHolders[0];
  if (unreadable === undefined) return;
  const { name, namespace } = record.lease.metadata;
  throw new LeaseholdError(
    'UNREADABLE_RECORD',
    `lock ${name} is blocked: its annotation ${HOLDER_PREFIX}${unreadable} cannot be read, so nobody can tell whether that holder lives; find out, then remove it with: kubectl annotate lease ${name}${namespace ? ` -n ${namespace}` : ''} ${HOLDER_PREFIX}${unreadable}-`,
  );
}

/** Whether the last event may concern a waiter. It is not parsed: most events of a busy lock concern others. */
export function concerns({ view, spec }: LockTarget, id: string): boolean {
  // If several may hold, any change may let the waiter in, such as the end of a wait before it.
  if (!view.known || spec.mode !== 'exclusive') return true;
  if (view.mentions(`${HOLDER_PREFIX}${id}"`)) return true;
  return !view.mentions(`${QUEUE_PREFIX}${id}"`) || !view.mentions(`"${HOLDER_PREFIX}`);
}
