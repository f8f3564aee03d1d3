import type { EntryView, LockView, WaiterView } from '../../inspect/views.ts';
import { hangingLines } from '../../cli-runtime/output/wrapped.ts';
import { stateCell } from './listing.ts';
import { metadataText, modeText } from '../../cli-runtime/output/mode-text.ts';
import { paintStdout } from '../../cli-runtime/output/paint.ts';
import { tableLines, type Column } from '../../cli-runtime/output/table.ts';
import { durationText, formatIfSet } from '../../cli-runtime/output/text.ts';

const INDENT = '  ';
/** The indentation that aligns a waiter's notes with the SESSION column. */
const NOTE_INDENT = `${INDENT}   `;

const modeColumn: Column<EntryView> = { title: 'MODE', cell: modeText };

const queueColumns: readonly Column<WaiterView & { readonly turn: number }>[] = [
  { title: '#', cell: ({ turn }) => String(turn) },
  { title: 'SESSION', cell: ({ session }) => session || '?', shrinks: true },
  { title: 'WAITED', cell: (waiter) => formatIfSet(waiter.waitedSeconds, durationText) ?? '?' },
  modeColumn,
  { title: 'STATE', cell: ({ sessionState }) => stateCell(sessionState) },
  { title: 'TTL LEFT', cell: (waiter) => leftText(waiter) },
  { title: 'ATTEMPT', cell: ({ attempt }) => attempt, expendable: 1 },
];

const noteColumn: Column<EntryView> = {
  title: 'NOTE',
  cell: (waiter) => waiterNotes(waiter).join('; '),
};

/**
 * Formats the waiters of a lock as a table. In a terminal, the notes about a waiter are printed on separate lines,
 * because they are long. In other output, the notes are a column of the table.
 *
 * @param width - columns of the terminal; unlimited if undefined
 */
export function* queueLines(
  { holders, queue }: Pick<LockView, 'holders' | 'queue'>,
  width: number | undefined,
): Generator<string> {
  const [first, ...others] = [...holders, ...queue];
  const areAlike = others.every(({ mode }) => mode === first?.mode) && first?.permits === null;
  const columns = queueColumns.filter((column) => !areAlike || column !== modeColumn);
  const rows = queue.map((waiter, index) => ({ ...waiter, turn: index + 1 }));
  if (width === undefined) {
    const hasNotes = queue.some((waiter) => waiterNotes(waiter).length > 0);
    const all = hasNotes ? [...columns, noteColumn] : columns;
    for (const line of tableLines(all, rows, undefined, paintStdout)) yield INDENT + line;
    return;
  }
  const [titles = '', ...lines] = tableLines(columns, rows, width - INDENT.length, paintStdout);
  yield INDENT + titles;
  for (const [index, waiter] of queue.entries()) {
    yield INDENT + (lines[index] ?? '');
    for (const note of waiterNotes(waiter)) yield* hangingLines(NOTE_INDENT, note, width);
  }
}

function waiterNotes(waiter: EntryView): string[] {
  const metadata = metadataText(waiter);
  return [...(metadata === undefined ? [] : [metadata]), ...notesOf(waiter)];
}

/**
 * Returns notes about unusual states of a holder's or waiter's entry. There are three such states. The owning process
 * has marked the entry as unused. A waiter has asked that process whether the entry is still in use. Or a newer
 * leasehold version wrote the entry.
 */
export function notesOf(entry: EntryView): string[] {
  return [
    entry.void ? 'void: its process has abandoned it' : '',
    entry.challenged ? 'challenged: a waiter asks its process to confirm it' : '',
    entry.formatVersion > 1
      ? `written by a newer leasehold (format ${String(entry.formatVersion)}), so this one never changes it`
      : '',
  ].filter((note) => note !== '');
}

export function leftText({ sessionRemainingSeconds: left }: EntryView): string {
  return left === null ? '-' : durationText(left);
}
