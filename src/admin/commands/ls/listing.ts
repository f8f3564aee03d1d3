import { holderOf, runsClient, type SessionOwner } from '../../../diagnosis/holder/holder.ts';
import type { Facts } from '../../../inspect/facts.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import type {
  DeadlockMemberView,
  DeadlockView,
  ElectionView,
  LockServerView,
  LockView,
  OtherView,
  ScheduleView,
  SessionView,
  StateView,
  View,
} from '../../../inspect/views.ts';
import { holdersText, podHoldText } from '../../../cli-runtime/output/holder-text.ts';
import { lockState, lockStateOrProblem, scheduleState } from '../../../inspect/shown-state.ts';
import { paintStdout, terminalWidth, type Colour } from '../../../cli-runtime/output/paint.ts';
import { whenText } from '../../output/schedule-lines.ts';
import { tableLines, type Cell, type Column } from '../../../cli-runtime/output/table.ts';
import { durationText } from '../../../cli-runtime/output/text.ts';
import { stateCell } from '../../output/state-cell.ts';

export interface ListingStyle {
  /** Whether to show the namespace of each row. */
  readonly namespaces: boolean;
  readonly wide: boolean;
  /** Whether tables have a header row; `true` by default. */
  readonly titles?: boolean;
}

/** The lines of `leasehold ls`: one table for each kind of Lease that exists. */
export function* listing(
  snapshot: Snapshot,
  facts: readonly Facts[],
  style: ListingStyle,
): Generator<string, void, undefined> {
  let isFirst = true;
  for (const [kind, columns] of TABLES) {
    const ofKind = facts.filter((one) => tableOf(one) === kind);
    if (ofKind.length === 0) continue;
    if (!isFirst && style.titles !== false) yield '';
    isFirst = false;
    // Create the rows lazily during iteration, so that they are never all in memory at once.
    const rows = { [Symbol.iterator]: () => snapshot.views(ofKind) };
    yield* styledLines(style.namespaces ? [namespaceColumn, ...columns] : columns, rows, style);
  }
}

type Table = Facts['kind'] | 'reservation';

function tableOf(facts: Facts): Table {
  const isReservation = facts.kind === 'session' && facts.reserved && facts.process;
  return isReservation ? 'reservation' : facts.kind;
}

function reservationIn({ reservation, editedReservation }: SessionOwner) {
  return editedReservation ?? reservation;
}

function styledLines<Row>(
  columns: readonly Column<Row>[],
  rows: Iterable<Row>,
  { wide, titles }: ListingStyle,
): Iterable<string> {
  const shown = columns.filter((column) => wide || !column.wide);
  return tableLines(shown, rows, wide ? undefined : terminalWidth(), paintStdout, titles);
}

function lockStateCell(view: LockView): Cell {
  const text = lockStateOrProblem(view);
  return text === lockState(view) ? stateCell(text) : { text, colour: 'yellow' };
}

const namespaceColumn: Column<View> = {
  title: 'NAMESPACE',
  cell: ({ namespace }) => namespace,
  shrinks: true,
};

const lockColumns: readonly Column<LockView>[] = [
  { title: 'LOCK', cell: ({ name }) => name, shrinks: true },
  { title: 'HOLDER', cell: holdersText, shrinks: true },
  { title: 'STATE', cell: lockStateCell },
  { title: 'HELD', cell: ({ holders }) => duration(longestHold(holders)) },
  { title: 'WAITERS', cell: ({ queue, waiting }) => String(waiting ?? queue.length) },
  { title: 'LONGEST', cell: (lock) => duration(lock.longestWaitSeconds), expendable: 1 },
  { title: 'PROCESS', cell: processesText, wide: true },
  { title: 'TTL LEFT', cell: remainingText, wide: true },
  { title: 'MODE', cell: ({ mode }) => mode ?? '-', wide: true },
  { title: 'FENCE', cell: ({ holders }) => latestFence(holders) ?? '-', wide: true },
  { title: 'LEASE', cell: ({ lease }) => lease || '-', wide: true },
];

const electionColumns: readonly Column<ElectionView>[] = [
  { title: 'ELECTION', cell: ({ name }) => name, shrinks: true },
  { title: 'LEADER', cell: ({ leader }) => leader ?? '-', shrinks: true },
  { title: 'STATE', cell: ({ state }) => stateCell(state) },
  { title: 'SINCE', cell: ({ ledSeconds }) => duration(ledSeconds) },
  { title: 'CHANGES', cell: ({ transitions }) => String(transitions), expendable: 1 },
  { title: 'RENEWED', cell: ({ renewedAgoSeconds }) => ago(renewedAgoSeconds) },
  { title: 'DURATION', cell: (view) => duration(view.leaseDurationSeconds), wide: true },
  { title: 'TRANSFER TO', cell: (view) => view.transferTo ?? view.resignTo ?? '-', wide: true },
  { title: 'STRATEGY', cell: ({ strategy }) => strategy ?? '-', wide: true },
  { title: 'LEASE', cell: ({ lease }) => lease, wide: true },
];

const scheduleColumns: readonly Column<ScheduleView>[] = [
  { title: 'SCHEDULE', cell: ({ name }) => name, shrinks: true },
  { title: 'STATE', cell: (view) => stateCell(scheduleState(view)) },
  { title: 'LAST', cell: ({ last }) => ago(last?.beganAgoSeconds ?? null) },
  { title: 'OUTCOME', cell: outcomeCell },
  { title: 'BY', cell: ({ run, last }) => (run ?? last)?.process ?? '-', shrinks: true },
  { title: 'NEXT', cell: ({ nextSeconds, paused }) => duration(paused ? null : nextSeconds) },
  { title: 'WHEN', cell: whenText, wide: true },
  { title: 'TOOK', cell: ({ last }) => duration(last?.tookSeconds), wide: true },
  { title: 'LEASE', cell: ({ lease }) => lease, wide: true },
];

const sessionColumns: readonly Column<SessionView>[] = [
  { title: 'SESSION', cell: ({ lease }) => lease, shrinks: true },
  { title: 'STATE', cell: ({ state }) => stateCell(state) },
  { title: 'AGE', cell: ({ ageSeconds }) => duration(ageSeconds) },
  {
    title: 'TTL LEFT',
    cell: (view) => (view.podLock ? 'no ttl' : duration(view.remainingSeconds)),
  },
  { title: 'HOLDS', cell: ({ holds }) => String(holds.length) },
  { title: 'WAITS', cell: ({ waitsFor }) => String(waitsFor.length) },
  { title: 'PROCESS', cell: ({ process }) => process ?? '-', wide: true },
  { title: 'TTL', cell: (view) => (view.podLock ? '-' : duration(view.ttlSeconds)), wide: true },
  { title: 'POD', cell: ({ pod }) => pod ?? '-', wide: true },
  { title: 'VOID', cell: ({ voidAttempts }) => String(voidAttempts.length), wide: true },
];

const reservationColumns: readonly Column<SessionView>[] = [
  { title: 'RESERVATION', cell: ({ lease }) => lease, shrinks: true },
  { title: 'HOLDS', cell: ({ holds }) => holds[0] ?? '-', shrinks: true },
  { title: 'OWNER', cell: (view) => reservationIn(view)?.owner ?? '-', shrinks: true },
  { title: 'AGE', cell: ({ renewedAgoSeconds }) => duration(renewedAgoSeconds) },
  { title: 'REASON', cell: (view) => reservationIn(view)?.reason ?? '-', shrinks: true },
];

const stateColumns: readonly Column<StateView>[] = [
  { title: 'STATE', cell: ({ name }) => name, shrinks: true },
  { title: 'KIND', cell: ({ what }) => what ?? '-' },
  { title: 'SAYS', cell: ({ says }) => stateCell(says) },
  { title: 'CHANGED', cell: ({ changedAgoSeconds }) => ago(changedAgoSeconds), expendable: 1 },
  { title: 'WRITES', cell: ({ writes }) => String(writes), wide: true },
  { title: 'LEASE', cell: ({ lease }) => lease, wide: true },
];

const serverColumns: readonly Column<LockServerView>[] = [
  { title: 'LOCK SERVER', cell: ({ name }) => name, shrinks: true },
  { title: 'STATE', cell: ({ state }) => stateCell(state) },
  { title: 'SERVERS', cell: ({ servers }) => String(servers.length) },
  {
    title: 'PARTS SERVED',
    cell: ({ parts, partsWithoutServer }) => `${parts - partsWithoutServer.length} of ${parts}`,
  },
  {
    title: 'ADDRESSES',
    cell: ({ servers }) => servers.map(({ address }) => address ?? '?').join(' ') || '-',
    wide: true,
  },
  { title: 'LEASE', cell: ({ lease }) => lease, wide: true },
];

const otherColumns: readonly Column<OtherView>[] = [
  { title: 'OTHER LEASE', cell: ({ name }) => name, shrinks: true },
  { title: 'WHAT', cell: ({ description }) => description },
  { title: 'HOLDER', cell: ({ holder }) => holder ?? '-', shrinks: true, expendable: 1 },
  { title: 'RENEWED', cell: ({ renewedAgoSeconds }) => ago(renewedAgoSeconds) },
];

const TABLES: readonly (readonly [kind: Table, columns: readonly Column<View>[]])[] = [
  ['lock', lockColumns],
  ['reservation', reservationColumns],
  ['election', electionColumns],
  ['schedule', scheduleColumns],
  ['state', stateColumns],
  ['server', serverColumns],
  ['session', sessionColumns],
  ['other', otherColumns],
];

function outcomeCell({ last }: ScheduleView): Cell {
  const isOk = !last || last.outcome === 'done';
  return { text: last?.outcome ?? '-', colour: isOk ? undefined : 'red' };
}

function processesText({ holders }: LockView): string {
  const [first, ...others] = new Set(holders.map(({ process }) => process ?? '?'));
  if (first === undefined) return '-';
  return others.length === 0 ? first : `${first} +${others.length}`;
}

function longestHold(holders: LockView['holders']): number | undefined {
  const spans = holders.flatMap(({ heldSeconds }) => heldSeconds ?? []);
  return spans.length === 0 ? undefined : Math.max(...spans);
}

/** The remaining TTL of the holder that expires first. If only Pods hold the lock, says how long the first one does. */
function remainingText({ holders }: LockView): string {
  const expiring = holders.filter((view) => runsClient(holderOf(view)));
  const spans = expiring.flatMap(({ sessionRemainingSeconds: left }) => left ?? []);
  if (spans.length > 0) return duration(Math.min(...spans));
  const pod = holders[0]?.podLock;
  return pod ? podHoldText(pod) : '-';
}

function latestFence(holders: LockView['holders']): string | undefined {
  const fences = holders.flatMap((holder) => (reservationIn(holder) ?? holder).fencingToken ?? []);
  return fences.reduce<string | undefined>(
    (highest, fence) =>
      highest !== undefined && BigInt(highest) >= BigInt(fence) ? highest : fence,
    undefined,
  );
}

function duration(seconds: number | null | undefined): string {
  return seconds === null || seconds === undefined ? '-' : durationText(seconds);
}

function ago(seconds: number | null): string {
  return seconds === null ? '-' : `${durationText(seconds)} ago`;
}

interface DeadlockRow {
  readonly number: number;
  readonly proof: DeadlockView['proof'];
  readonly member: DeadlockMemberView;
}

const PROOF_COLOURS: Readonly<Record<DeadlockView['proof'], Colour | undefined>> = {
  certain: 'red',
  likely: 'yellow',
  possible: undefined,
};

/** A table with one line for each waiter in a deadlock. */
export function deadlockLines(
  deadlocks: readonly DeadlockView[],
  style: ListingStyle,
): Iterable<string> {
  const rows = deadlocks.flatMap(({ proof, members }, index) =>
    members.map((member): DeadlockRow => ({ number: index + 1, proof, member })),
  );
  const nameOf = ({ namespace, name }: DeadlockMemberView['holds']): string =>
    style.namespaces ? `${namespace}/${name}` : name;
  const columns: readonly Column<DeadlockRow>[] = [
    { title: 'DEADLOCK', cell: ({ number }) => String(number) },
    { title: 'PROOF', cell: ({ proof }) => ({ text: proof, colour: PROOF_COLOURS[proof] }) },
    { title: 'SESSION', cell: ({ member }) => member.session, shrinks: true },
    { title: 'HOLDS', cell: ({ member }) => nameOf(member.holds), shrinks: true },
    { title: 'WAITS FOR', cell: ({ member }) => nameOf(member.waitsFor), shrinks: true },
    { title: 'WAITED', cell: ({ member }) => duration(member.waitedSeconds) },
    { title: 'PROCESS', cell: ({ member }) => member.process ?? '-', wide: true },
    { title: 'ATTEMPT', cell: ({ member }) => member.attempt, wide: true },
  ];
  return styledLines(columns, rows, style);
}
