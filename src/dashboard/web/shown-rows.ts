import { keyOf, type Kind, type News, type Row } from '../shared/messages.ts';

/** By their keys, in the order of the list: by name, so that a change of a state moves nothing. */
export type Rows = ReadonlyMap<string, Row>;

/** The rows after a message. The same object if none has changed. */
export function changed(rows: Rows, { isAll, rows: written, gone }: News): Rows {
  if (!isAll && written.length === 0 && gone.length === 0) return rows;
  const next = withRows(isAll ? new Map() : rows, written);
  for (const key of gone) next.delete(key);
  return next;
}

/** Sorts only if some of the rows are new. */
export function withRows(rows: Rows, written: readonly Row[]): Map<string, Row> {
  const next = new Map(rows);
  for (const row of written) next.set(keyOf(row), row);
  if (next.size === rows.size) return next;
  return new Map([...next].sort(([, a], [, b]) => order(a, b)));
}

function order(a: Row, b: Row): number {
  return compared(a.name, b.name) || compared(a.namespace, b.namespace) || compared(a.kind, b.kind);
}

function compared(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * The rows while the pointer is over them: each stays in its place with its latest state. New ones wait until the pointer
 * has left.
 */
export function steady(shown: readonly Row[], rows: Rows): Row[] {
  const gone = { state: 'gone', tone: 'quiet', who: '', since: null, waiting: 0 } as const;
  return shown.map((row) => rows.get(keyOf(row)) ?? { ...row, ...gone });
}

/** Lines while the pointer is over them: each stays in its place, and new ones come last. */
export function inPlace<Line extends { readonly id: string }>(
  shown: readonly Line[],
  latest: readonly Line[],
): Line[] {
  // A map keeps the place of a key that it has.
  return [...new Map([...shown, ...latest].map((line) => [line.id, line])).values()];
}

export function countsOf(rows: Iterable<Row>): Readonly<Partial<Record<Kind, number>>> {
  const counts: Partial<Record<Kind, number>> = {};
  for (const { kind } of rows) counts[kind] = (counts[kind] ?? 0) + 1;
  return counts;
}

/** Most waits are shorter, and nobody has to know of them. */
const SHORT_MS = 5_000;

/** Locks for which somebody has waited for more than a moment: the longest wait first. */
export function slowest(rows: Rows, now: number): Row[] {
  return [...rows.values()]
    .filter(({ waitsSince = now }) => now - waitsSince > SHORT_MS)
    .sort((a, b) => (a.waitsSince ?? now) - (b.waitsSince ?? now));
}

/** Rows drawn beyond each edge, so that a fast scroll shows no gap. */
const BEYOND = 12;

/**
 * Which rows can be seen.
 *
 * @param above - pixels of the list above the window; negative if the list begins below its upper edge
 */
export function visible(
  count: number,
  height: number,
  above: number,
  window: number,
): { readonly from: number; readonly to: number } {
  const first = Math.floor(above / height) - BEYOND;
  const last = Math.ceil((above + window) / height) + BEYOND;
  const from = Math.min(count, Math.max(0, first));
  return { from, to: Math.max(from, Math.min(count, last)) };
}

/** Shorter names occur in too many log lines by chance. */
const LEAST_IN_LINE = 3;

/**
 * Finds rows by any part of a name: of the lock, its Lease, a process, Pod, session or attempt. A whole log line finds what
 * it names.
 */
export function matcherOf(query: string): (row: Row) => boolean {
  const wanted = query.trim().toLowerCase();
  if (wanted === '') return () => true;
  const inLine = new Set(wordsIn(wanted));
  const isLine = inLine.size > 1;
  return (row) => {
    if (textOf(row).includes(wanted)) return true;
    if (!isLine) return false;
    const names = [row.name, row.lease].map((name) => name.toLowerCase());
    return names.some((name) => name.length >= LEAST_IN_LINE && inLine.has(name));
  };
}

/** The words of a line that can be names. Sentences end with a full stop or a colon, which no name does. */
export function wordsIn(line: string): string[] {
  return line.split(/[^\p{L}\p{N}._/:@-]+/u).map((word) => word.replace(/[.:/]+$/, ''));
}

const texts = new WeakMap<Row, string>();

function textOf(row: Row): string {
  let text = texts.get(row);
  if (text === undefined) {
    const { name, lease, namespace, who, words } = row;
    text = [name, lease, namespace, who, words].join('\n').toLowerCase();
    texts.set(row, text);
  }
  return text;
}
