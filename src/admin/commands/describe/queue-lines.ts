import { holderOf, runsClient } from '../../../diagnosis/holder/holder.ts';
import type { EntryView, LockPodsView, LockView, WaiterView } from '../../../inspect/views.ts';
import { hangingLines } from '../../../cli-runtime/output/wrapped.ts';
import { stateCell } from '../../output/state-cell.ts';
import {
  metadataText,
  modeText,
  ownerText,
  podHoldText,
} from '../../../cli-runtime/output/holder-text.ts';
import { paintStdout } from '../../../cli-runtime/output/paint.ts';
import { tableLines, type Column } from '../../../cli-runtime/output/table.ts';
import { durationText, formatIfSet } from '../../../cli-runtime/output/text.ts';

const INDENT = '  ';
/** The indentation that aligns a waiter's notes with the SESSION column. */
const NOTE_INDENT = `${INDENT}   `;

/** A Pod that waits outside the record has no entry. */
type Waiter = WaiterView | LockPodsView['beyondQueue'][number];
type Row = Waiter & { readonly turn: number };

type Queue = Pick<LockView, 'namespace' | 'holders' | 'queue'> &
  Partial<Pick<LockPodsView, 'beyondQueue'>>;

function columnsOf({ namespace, holders }: Queue, waiters: readonly Waiter[]): Column<Row>[] {
  const [first, ...others] = [...holders, ...waiters];
  const areAlike = others.every(({ mode }) => mode === first?.mode) && first?.permits === null;
  const hasPods = waiters.some(({ podLock }) => podLock);
  const hasProcesses = waiters.some(({ podLock }) => !podLock);
  const columns: (Column<Row> | false)[] = [
    { title: '#', cell: ({ turn }) => String(turn) },
    {
      title: hasPods ? 'WAITER' : 'SESSION',
      cell: (row) => ownerText({ session: '', ...row }, namespace),
      shrinks: true,
    },
    { title: 'WAITED', cell: (row) => formatIfSet(row.waitedSeconds, durationText) ?? '?' },
    !areAlike && { title: 'MODE', cell: modeText },
    { title: 'STATE', cell: (row) => stateCell(stateOf(row)) },
    hasProcesses && { title: 'TTL LEFT', cell: (row) => ('attempt' in row ? leftText(row) : '-') },
    hasPods && {
      title: 'WILL HOLD',
      cell: ({ podLock }) => formatIfSet(podLock, podHoldText) ?? '-',
      expendable: 1,
    },
    hasProcesses && {
      title: 'ATTEMPT',
      cell: (row) => ('attempt' in row ? row.attempt : '-'),
      expendable: 2,
    },
  ];
  return columns.filter((column) => column !== false);
}

function stateOf(waiter: Waiter): string {
  const state = 'attempt' in waiter ? waiter.sessionState : 'live';
  if (!waiter.podLock || state !== 'live') return state;
  const { status } = waiter.podLock;
  return status === null || status === 'SchedulingGated' ? 'gated' : status;
}

const noteColumn: Column<Row> = {
  title: 'NOTE',
  cell: (waiter) => waiterNotes(waiter).join('; '),
};

/**
 * Formats the waiters of a lock as a table. In a terminal, the notes about a waiter are printed on separate lines,
 * because they are long. In other output, the notes are a column of the table.
 *
 * @param width - columns of the terminal; unlimited if undefined
 */
export function* queueLines(lock: Queue, width: number | undefined): Generator<string> {
  const queue: Waiter[] = [...lock.queue, ...(lock.beyondQueue ?? [])];
  const columns = columnsOf(lock, queue);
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

function waiterNotes(waiter: Waiter): string[] {
  if (!('attempt' in waiter)) return [];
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
    entry.void ? 'void: its process has abandoned this lock request' : '',
    entry.challenged && runsClient(holderOf(entry))
      ? 'challenged: a waiter asks whether this lock request is still active'
      : '',
    entry.formatVersion > 1
      ? `written by a newer leasehold (format ${entry.formatVersion}), so this version never edits it`
      : '',
  ].filter((note) => note !== '');
}

export function leftText({ sessionRemainingSeconds: left }: EntryView): string {
  return left === null ? '-' : durationText(left);
}
