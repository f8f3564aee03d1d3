import { keyOf, type Kind, type LeaseUpdate, type Problem, type Row } from '../shared/messages.ts';

/** Rows by key, sorted by name so that a state change does not move a row. */
export type Rows = ReadonlyMap<string, Row>;

/** Applies an update to the rows. Returns the same object if nothing has changed. */
export function applyUpdate(rows: Rows, { isFullState, rows: written, gone }: LeaseUpdate): Rows {
  if (!isFullState && written.length === 0 && gone.length === 0) return rows;
  const next = withRows(isFullState ? new Map() : rows, written);
  for (const key of gone) next.delete(key);
  return next;
}

/** Adds or replaces rows. Sorts the result only if a row was added. */
export function withRows(rows: Rows, written: readonly Row[]): Map<string, Row> {
  const next = new Map(rows);
  for (const row of written) next.set(keyOf(row), row);
  if (next.size === rows.size) return next;
  return new Map([...next].sort(([, a], [, b]) => compareRows(a, b)));
}

function compareRows(a: Row, b: Row): number {
  return (
    compareStrings(a.name, b.name) ||
    compareStrings(a.namespace, b.namespace) ||
    compareStrings(a.kind, b.kind)
  );
}

function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Updates the order of the list while the pointer is over it. New rows are appended.
 *
 * @param fixed - the number of rows that must not move. They stay even if they are gone.
 */
export function keepOrder(shown: readonly Row[], latest: readonly Row[], fixed: number): Row[] {
  const added = new Map(latest.map((row) => [keyOf(row), row]));
  const kept = shown.filter((row, index) => added.delete(keyOf(row)) || index < fixed);
  return [...kept, ...added.values()];
}

/** Returns the current state of each row that {@link keepOrder} has kept. */
export function refreshInPlace(shown: readonly Row[], rows: Rows): Row[] {
  const gone = { state: 'gone', tone: 'quiet', who: '', since: null, waiting: 0 } as const;
  return shown.map((row) => {
    const { kind, namespace, name, lease } = row;
    return rows.get(keyOf(row)) ?? { kind, namespace, name, lease, searchTerms: '', ...gone };
  });
}

/** Updates the problems without moving them, for use while the pointer is over a list. New problems are appended. */
export function mergeInPlace(shown: readonly Problem[], latest: readonly Problem[]): Problem[] {
  // A Map keeps a key at its first position.
  return [...new Map([...shown.map(unlisted), ...latest].map((one) => [one.id, one])).values()];
}

/** The placeholder of a problem that has left the list. Its cause may remain, so it is not called resolved. */
function unlisted({ id, kind, namespace, name, lease, locks }: Problem): Problem {
  return {
    ...{ id, kind, namespace, name, lease, ...(locks && { locks }) },
    tone: 'quiet',
    state: 'cleared',
    since: null,
    sentence: 'This no longer needs attention.',
    affected: '',
    remedy: '',
  };
}

export function countsOf(rows: Iterable<Row>): Readonly<Partial<Record<Kind, number>>> {
  const counts: Partial<Record<Kind, number>> = {};
  for (const { kind } of rows) counts[kind] = (counts[kind] ?? 0) + 1;
  return counts;
}

/** A wait for a lock counts as slow after this long. Shorter waits are normal and are not reported. */
const SLOW_WAIT_MS = 5_000;

/** Returns the locks that have a slow waiter, longest wait first. */
export function slowest(rows: readonly Row[], now: number): Row[] {
  return rows
    .filter(({ waitsSince = now }) => now - waitsSince > SLOW_WAIT_MS)
    .sort((a, b) => (a.waitsSince ?? now) - (b.waitsSince ?? now));
}

/** Extra rows rendered beyond each edge of the window, so that fast scrolling shows no gap. */
const OVERSCAN_ROWS = 12;

/**
 * Returns the range of rows to render.
 *
 * @param above - pixels of the list above the window; negative if the list begins below the window's top edge
 */
export function visibleRange(
  count: number,
  height: number,
  above: number,
  window: number,
): { readonly from: number; readonly to: number } {
  const first = Math.floor(above / height) - OVERSCAN_ROWS;
  const last = Math.ceil((above + window) / height) + OVERSCAN_ROWS;
  const from = Math.min(count, Math.max(0, first));
  return { from, to: Math.max(from, Math.min(count, last)) };
}
