import { unlessThrown } from '../../util/errors.ts';
import { keyOf, type Kind, type LeaseUpdate, type Row } from '../shared/messages.ts';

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

/** Refreshes the rows without moving them, for use while the pointer is over the list. New rows are not added. */
export function refreshInPlace(shown: readonly Row[], rows: Rows): Row[] {
  const gone = {
    state: 'gone',
    tone: 'quiet',
    who: '',
    until: undefined,
    since: null,
    waiting: 0,
    nextRun: undefined,
  } as const;
  return shown.map((row) => rows.get(keyOf(row)) ?? { ...row, ...gone });
}

/** Updates a list without reordering it, for use while the pointer is over the list. New items are appended. */
export function mergeInPlace<Line extends { readonly id: string }>(
  shown: readonly Line[],
  latest: readonly Line[],
): Line[] {
  // A Map keeps a key at its first position, so updated items do not move.
  return [...new Map([...shown, ...latest].map((line) => [line.id, line])).values()];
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

/** A shorter name would occur in too many lines by chance, so it must be quoted or follow the word `lock`. */
const MIN_NAME_LENGTH_IN_LINE = 3;

/** The type before a name, as in `pod/web-0` or `lock:invoices`. */
const TYPE = /^(?:pods?|po|leases?(?:\.coordination\.k8s\.io)?|lock|election|job|session)[/:]/;
const ENDS_IN_NAME = /[\p{L}\p{N}._-]$/u;
const CONTINUES_NAME = /^(?:[\p{L}\p{N}_-]|[./:#@][\p{L}\p{N}])/u;

/**
 * Returns a filter that matches any substring of a lock, Lease, process, Pod, session or attempt name. A pasted log
 * line matches the locks that it mentions, and a row of `kubectl get pods` those of its Pod.
 */
export function matcherOf(query: string): (row: Row) => boolean {
  const line = query.trim().toLowerCase();
  if (line === '') return () => true;
  const wanted = line.replace(TYPE, '');
  const columns = line.split(/\s+/).map((word) => word.replace(TYPE, ''));
  // The Pod's name precedes the column READY, also with `--all-namespaces`.
  const pod = columns[columns.findIndex((word) => /^\d+\/\d+$/.test(word)) - 1];
  return (row) => {
    const text = textOf(row);
    if (text.includes(line) || text.includes(wanted)) return true;
    if (pod !== undefined && text.split(/[\s,/]/).includes(pod)) return true;
    return [row.name, row.lease].some((name) => mentions(line, name.toLowerCase()));
  };
}

function mentions(line: string, name: string): boolean {
  if (line.includes(JSON.stringify(name))) return true;
  for (let at = line.indexOf(name); at !== -1 && name !== ''; at = line.indexOf(name, at + 1)) {
    const [before, after] = [line.slice(0, at), line.slice(at + name.length)];
    const isMarked = name.length >= MIN_NAME_LENGTH_IN_LINE || /\block[ =]$/.test(before);
    if (isMarked && !ENDS_IN_NAME.test(before) && !CONTINUES_NAME.test(after)) return true;
  }
  return false;
}

/** Returns the parts of a line that could be names of locks, the most likely first. */
export function lockNamesIn(line: string): string[] {
  const [, quoted] = /"lock":\s*("(?:[^"\\]|\\.)*")/.exec(line) ?? [];
  const logged = quoted && unlessThrown(() => JSON.parse(quoted) as string);
  // Trailing punctuation is never part of a name.
  const words = line.split(/[^\p{L}\p{N}._/:@#-]+/u).map((word) => word.replace(/[.:/]+$/, ''));
  return [...(logged ? [logged] : []), line.replace(TYPE, ''), ...words];
}

const texts = new WeakMap<Row, string>();

function textOf(row: Row): string {
  let text = texts.get(row);
  if (text === undefined) {
    const { name, lease, namespace, who, searchTerms } = row;
    text = [`${namespace}/${name}`, `${namespace}/${lease}`, who, searchTerms]
      .join('\n')
      .toLowerCase();
    texts.set(row, text);
  }
  return text;
}
