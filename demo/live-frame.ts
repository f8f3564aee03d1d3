import type { Colour, Paint } from '../src/cli-runtime/output/paint.ts';
import type { Board, WorkerRow } from './board.ts';
import {
  clockText,
  commands,
  counted,
  durationText,
  eventText,
  momentText,
  type DemoEvent,
  type TimedEvent,
} from './events.ts';

/** The terminal's size, in characters. */
interface Size {
  readonly columns: number;
  readonly rows: number;
}

/** A text with an optional colour. */
type Segment = readonly [text: string, colour?: Colour];
type Row = readonly Segment[];

const LABEL_WIDTH = 10;
const COLOURS: Partial<Record<DemoEvent['type'], Colour>> = {
  died: 'red',
  frozen: 'red',
  refused: 'yellow',
  recovered: 'green',
  'server-died': 'red',
  'orders-recovered': 'green',
};

/** Renders the demo's state as lines that fit on the screen. Has no side effects. */
export function liveFrame(board: Board, size: Size, paint: Paint): string[] {
  const head = [title(board, size.columns), lockRow(board), queueRow(board), leaderRow(board)];
  const workers = [[], ...board.workers.map((worker) => workerRow(worker, board))];
  const account = [[], ...accountRows(board), ordersRow(board), ...podRows(board)];
  const foot = footRows(board, size.columns);
  const left = size.rows - head.length - workers.length - account.length - foot.length - 1;
  const events = eventRows(board.events, Math.max(0, left));
  const rows: readonly Row[] = [...head, ...workers, ...account, [], ...events, ...foot];
  return rows.slice(0, size.rows).map((row) => painted(row, size.columns, paint));
}

function title({ elapsed, total }: Board, columns: number): Row {
  const name = 'leasehold demo';
  const what = '  5 processes share a lock and elect a leader';
  const limit = total === Infinity ? '' : ` of ${clockText(total)}`;
  const time = clockText(Math.min(elapsed, total)) + limit;
  const gap = Math.max(2, columns - name.length - what.length - time.length);
  return [[name, 'bold'], [what], [' '.repeat(gap)], [time, 'dim']];
}

function lockRow({ lock: { holder, state, heldMs, fence } }: Board): Row {
  if (holder === undefined) return [label('lock'), ['nobody holds it', 'dim']];
  if (state !== 'running') return faultyHolderRow('lock', holder, `is ${state} and holds it`);
  const since = heldMs === undefined ? '' : ` for ${secondsText(heldMs)}`;
  const token = fence === undefined ? '' : `, fence ${fence}`;
  return [label('lock'), [holder, 'green'], [` holds it${since}${token}`]];
}

function queueRow({ lock: { queue } }: Board): Row {
  return [label('next'), queue.length === 0 ? ['nobody waits', 'dim'] : [queue.join(', ')]];
}

function leaderRow({ leader }: Board): Row {
  if (!leader) return [label('leader'), ['nobody leads', 'dim']];
  const { state, ledMs, term } = leader;
  if (state !== 'running') return faultyHolderRow('leader', leader.leader, `is ${state} and leads`);
  return [
    label('leader'),
    [leader.leader, 'green'],
    [` leads for ${secondsText(ledMs)}, term ${term}`],
  ];
}

/** The row for a lock or leadership that a killed or frozen worker still holds. */
function faultyHolderRow(what: string, worker: string, how: string): Row {
  return [label(what), [worker, 'red'], [` ${how} until its ttl is over`]];
}

function secondsText(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

function label(text: string): Segment {
  return [text.padEnd(LABEL_WIDTH), 'bold'];
}

function workerRow(worker: WorkerRow, board: Board): Row {
  const { name, pid, turns } = worker;
  const [state, colour] = stateOf(worker, board);
  const leads = board.leader?.leader === name ? 'leads' : '';
  return [
    [name.padEnd(LABEL_WIDTH)],
    [`pid ${pid}`.padEnd(13), 'dim'],
    [counted(turns, 'turn', 'turns').padEnd(10)],
    [leads.padEnd(7), 'green'],
    colour ? [state, colour] : [state],
  ];
}

function stateOf({ name, state }: WorkerRow, { lock }: Board): [string, Colour?] {
  const holds = lock.holder === name;
  switch (state) {
    case 'starting':
      return ['starting', 'dim'];
    case 'dead':
      return [holds ? 'KILLED while it held the lock' : 'KILLED', 'red'];
    case 'frozen':
      return [holds ? 'FROZEN while it holds the lock' : 'FROZEN; others continue', 'red'];
    case 'running': {
      if (holds) return ['HOLDS THE LOCK', 'green'];
      const position = lock.queue.indexOf(name) + 1;
      return position === 0 ? ['idle', 'dim'] : [`waiting, number ${position}`];
    }
  }
}

function accountRows({ account }: Board): Row[] {
  const { deposits, medianHandoverMs, staleRefused, overlaps } = account;
  const handover =
    medianHandoverMs === undefined
      ? ''
      : `; a handover takes ${durationText(medianHandoverMs)} (median)`;
  return [
    [
      label('account'),
      [`${counted(deposits, 'deposit', 'deposits')}, each by the holder alone: `],
      [counted(overlaps, 'overlap', 'overlaps'), overlaps > 0 ? 'red' : 'green'],
    ],
    [
      [' '.repeat(LABEL_WIDTH)],
      [counted(staleRefused, 'late write', 'late writes') + ' refused', 'yellow'],
      [handover],
    ],
  ];
}

function ordersRow({ orders: { turns, servers } }: Board): Row {
  if (servers.length === 0) return [label('orders'), ['no lock server runs', 'dim']];
  const names = servers.map(({ name, state }, index): Segment => {
    const text = `${index === 0 ? '' : ', '}${name}`;
    return state === 'dead' ? [`${text} KILLED`, 'red'] : [text];
  });
  return [label('orders'), [`locked ${counted(turns, 'time', 'times')} through `], ...names];
}

function podRows({ pods: { running, gated, runs, overlaps } }: Board): Row[] {
  const current: Row =
    running.length === 0
      ? [['none runs', 'dim']]
      : [[running.join(', '), running.length > 1 ? 'red' : 'green'], [' runs']];
  return [
    [label('Pods'), ...current, [gated.length === 0 ? '' : `; gated: ${gated.join(', ')}`]],
    [
      [' '.repeat(LABEL_WIDTH)],
      [`${counted(runs, 'turn', 'turns')} by a label: `],
      [counted(overlaps, 'overlap', 'overlaps'), overlaps > 0 ? 'red' : 'green'],
      [' (real operator, simulated kubelet)', 'dim'],
    ],
  ];
}

/**
 * Renders the latest events that fit on the screen. Changes of the holder are omitted, because they are too frequent to
 * read. The header shows the current holder instead.
 */
function eventRows(events: readonly TimedEvent[], maxRows: number): Row[] {
  const notable = events.filter(({ event }) => isNotable(event));
  const shown: Row[] = notable.slice(-maxRows).map(({ at, event }) => {
    const colour = COLOURS[event.type];
    const text = eventText(event);
    return [[`${momentText(at)}  `, 'dim'], colour ? [text, colour] : [text]];
  });
  if (shown.length === 0) shown.push([['A worker will be killed soon.', 'dim']]);
  const empty: Row[] = Array.from({ length: Math.max(0, maxRows - shown.length) }, () => []);
  return maxRows === 0 ? [] : [...shown, ...empty];
}

function isNotable(event: DemoEvent): boolean {
  if (event.type === 'started') return event.replaced !== undefined;
  return !['holds', 'leads', 'pod-runs', 'server'].includes(event.type);
}

function footRows({ kubeconfig, page, ttlSeconds }: Board, columns: number): Row[] {
  const lines = commands(kubeconfig).flatMap((command) => wrapped(command, columns));
  const ttl = `ttl ${ttlSeconds} s (usually 15 s). Ctrl-C ends.`;
  // The URL can be split across lines, because browsers strip line breaks from a pasted URL.
  const address = `Play: ${page}`.match(new RegExp(`.{1,${columns}}`, 'g')) ?? [];
  return [
    ...address.map((line): Row => [[line]]),
    [[`${ttl} From another terminal in this directory:`, 'dim']],
    ...lines.map((line): Row => [[line]]),
  ];
}

/** Wraps a command to the screen's width with backslash continuations, so that it can be pasted into a shell. */
function wrapped(command: string, columns: number): string[] {
  const pieces: string[] = [];
  let rest = command;
  while (rest.length > columns && columns > 2) {
    // Do not break the line before a space. The backslash would look like an escape for that space.
    const end = rest[columns - 1] === ' ' ? columns - 2 : columns - 1;
    pieces.push(`${rest.slice(0, end)}\\`);
    rest = rest.slice(end);
  }
  return [...pieces, rest];
}

function painted(row: Row, columns: number, paint: Paint): string {
  let left = columns;
  let line = '';
  for (const [text, colour] of row) {
    const visible = text.slice(0, left);
    left -= visible.length;
    line += colour && visible.trim() !== '' ? paint(colour, visible) : visible;
  }
  return line.trimEnd();
}
