/**
 * The labels that name the sessions at the front of a busy lock. A waiter far back selects its label in its watch, and
 * so receives no events until it is near the front. See docs/protocol/locks.md#front-labels.
 */
import type { Entry } from './entry.ts';
import type { LockRecord } from './record.ts';
import { remainingQueue, type RecordUpdate } from './settle.ts';

const FRONT_LABEL_PREFIX = 'front.leasehold.dev/';
/** By this field, an entry asks for a front label, and promises that its release updates the labels. */
const FIELD = 'label=1';
/** The guard's limit for a queue entry, in bytes. */
const MAX_ENTRY_BYTES = 576;
/** Besides the holder, this many waiters have a label. They settle the lock if the holder dies. */
export const LABELED_WAITERS = 2;

/** Returns the text of a queue entry that asks for a front label, if the field fits. */
export function askingForLabel(text: string): string {
  const asking = `${text} ${FIELD}`;
  return Buffer.byteLength(asking) <= MAX_ENTRY_BYTES ? asking : text;
}

/** Returns the labels that a release must set, or remove (`null`). Returns undefined if none change. */
export function frontLabelChanges(
  record: LockRecord,
  update: RecordUpdate,
): RecordUpdate['labels'] {
  if (update.granted.length === 0) return undefined;
  const front = [...update.granted, ...remainingQueue(record, update).slice(0, LABELED_WAITERS)];
  const wanted = front.filter(asksForLabel).map(labelOf);
  const present = Object.keys(record.lease.metadata.labels ?? {}).filter((key) =>
    key.startsWith(FRONT_LABEL_PREFIX),
  );
  const changes = [
    ...present.filter((key) => !wanted.includes(key)).map((key) => [key, null] as const),
    ...wanted.filter((key) => !present.includes(key)).map((key) => [key, ''] as const),
  ];
  return changes.length > 0 ? Object.fromEntries(changes) : undefined;
}

/**
 * Returns the label of the waiter at `index`, if the waiter can expect to have it before its turn. Otherwise the waiter
 * must watch every change.
 */
export function expectedLabel(record: LockRecord, index: number): string | undefined {
  const own = record.queue[index];
  if (!own || !asksForLabel(own)) return undefined;
  const label = labelOf(own);
  if (hasLabel(record, label)) return label;
  const ahead = [...record.holders, ...record.queue.slice(0, index)];
  if (index < LABELED_WAITERS || !ahead.every(asksForLabel)) return undefined;
  // A label ahead shows that no admission policy rejects them.
  return ahead.some((entry) => hasLabel(record, labelOf(entry))) ? label : undefined;
}

function hasLabel({ lease }: LockRecord, label: string): boolean {
  return lease.metadata.labels?.[label] !== undefined;
}

function asksForLabel({ mode, text }: Entry): boolean {
  return mode === 'exclusive' && `${text} `.includes(` ${FIELD} `);
}

/** Names the session, not the attempt, so that one watch serves all attempts of a process. */
function labelOf({ id }: Entry): string {
  return FRONT_LABEL_PREFIX + id.slice(0, id.indexOf('-'));
}
