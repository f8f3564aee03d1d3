import {
  holderOf,
  holderOfSession,
  type ReservationHolder,
} from '../../diagnosis/holder/holder.ts';
import { reservationText } from '../../diagnosis/holder/name.ts';
import type { Problem } from '../../diagnosis/problem.ts';
import { editText } from '../../protocol/edited-reservation.ts';
import type { TermEnding } from '../../protocol/last-term.ts';
import type {
  ElectionView,
  EntryView,
  EventView,
  HolderView,
  LastTermView,
  LockServerView,
  LockView,
  OtherView,
  ScheduleView,
  SessionView,
  StateView,
  View,
} from '../../inspect/views.ts';
import { advice, MAX_POD_PROBLEMS, type Advice } from './advice.ts';
import { hangingLines } from '../../cli-runtime/output/wrapped.ts';
import { stateCell } from './listing.ts';
import { metadataText, modeText } from '../../cli-runtime/output/holder-text.ts';
import { isGroup } from '../../inspect/lock-kinds.ts';
import { lockState, scheduleState } from '../../inspect/shown-state.ts';
import { paintStdout, terminalWidth } from '../../cli-runtime/output/paint.ts';
import { listPodsCommand, podHolderFields, unlistedPodsText } from './pod-lines.ts';
import { leftText, notesOf, queueLines } from './queue-lines.ts';
import { earlierLines, lastFields, momentText, planFields, runFields } from './schedule-lines.ts';
import { counted, durationText, formatIfSet, printable } from '../../cli-runtime/output/text.ts';
import { MAX_POD_ENTRIES } from '../../protocol/pod-lock/enqueue.ts';

/** Additional input for `leasehold describe`. The object's own Lease does not contain this information. */
export interface DescribeContext {
  readonly nodes: ReadonlyMap<string, string>;
  readonly problems: readonly Problem[];
  /** The object's Kubernetes Events. Undefined if they cannot be read. */
  readonly events: readonly EventView[] | undefined;
  /** The API server's time, in milliseconds since the epoch. */
  readonly at: number;
}

/** How many of the Pods that wait outside a lock's record are shown. */
const MAX_PODS_BEYOND_QUEUE = 20;

/** The label and text of an output field. A field without text is omitted. */
type Field = readonly [name: string, text: string | undefined];

/**
 * The lines of `leasehold describe`.
 *
 * @param width - columns of the terminal; unlimited if undefined
 */
export function* description(
  view: View,
  context: DescribeContext,
  width = terminalWidth(),
): Generator<string> {
  switch (view.kind) {
    case 'Lock':
      yield* lockLines(view, context, width);
      break;
    case 'Election':
      yield* fieldLines(electionFields(view));
      yield* candidateLines(view);
      break;
    case 'Session':
      yield* fieldLines(sessionFields(view, context));
      yield* nameLines('Holds', view.holds);
      yield* nameLines('Waits for', view.waitsFor);
      break;
    case 'Schedule':
      yield* scheduleLines(view);
      break;
    case 'State':
      yield* fieldLines(stateFields(view));
      if (view.queue.length > 0) {
        yield '';
        yield* fieldLines([['Waiting', 'the parties that have arrived']]);
        yield* queueLines({ ...view, holders: [] }, width);
      }
      break;
    case 'LockServer':
      yield* serverLines(view);
      break;
    case 'Other':
      yield* fieldLines(otherFields(view));
      break;
  }
  yield* eventLines(context, width);
  yield* adviceLines(advice(view, context.problems, context.at), width);
}

export function* adviceLines(
  todo: readonly Advice[],
  width: number | undefined,
): Generator<string> {
  if (todo.length === 0) return;
  yield '';
  yield paintStdout('bold', 'What to do');
  for (const item of todo) {
    if (typeof item === 'string') yield* hangingLines('  ', item, width);
    else yield `  ${item.command}`;
  }
}

function* lockLines(
  view: LockView,
  context: DescribeContext,
  width: number | undefined,
): Generator<string> {
  yield* fieldLines([
    ['Lock', printable(view.name)],
    ...whereFields(view),
    ['State', coloured(lockState(view))],
    ...holdersFields(view),
  ]);
  for (const holder of view.holders) {
    const { lockDelaySeconds: delay, releaseRequested: reason } = holder;
    const why = reason ? `: ${printable(reason)}` : '';
    const { owner, session, metadata, fence } = holderFields(holder, view.namespace, context);
    yield '';
    yield* fieldLines([
      ...owner,
      ['  Held', sinceText(holder.heldSeconds, holder.since)],
      ['  Session', session],
      ['  Attempt', attemptText(holder)],
      [
        '  Delay',
        delay
          ? `the lock stays taken for ${durationText(delay)} after this holder dies`
          : undefined,
      ],
      ['  Metadata', metadata],
      ['  Release', reason === null ? undefined : `requested${why}`],
      ['  Fence', fence ?? 'not stored in the Lease yet'],
      ...notesOf(holder).map((note): Field => ['  Note', note]),
    ]);
  }
  for (const id of view.unreadableHolders) {
    const annotation = `holder.leasehold.dev/${printable(id)}`;
    yield '';
    yield* fieldLines([
      ['Holder', paintStdout('red', `unreadable: annotation ${annotation}`)],
      ...view.probableHolders
        .filter(({ attempt }) => attempt === id)
        .flatMap((probable): Field[] => [
          ['  Probably', processText(probable, context)],
          ['  Session', `${probable.session}: ${coloured(probable.sessionState)}`],
        ]),
    ]);
  }
  yield '';
  const beyondQueue = view.pods?.beyondQueue.slice(0, MAX_PODS_BEYOND_QUEUE) ?? [];
  const shown = view.queue.length + beyondQueue.length;
  yield* fieldLines([['Queue', shown === 0 ? 'nobody waits' : waiting(view)]]);
  if (shown > 0) yield* queueLines({ ...view, beyondQueue }, width);
  const more = (view.waiting ?? 0) - shown;
  if (more > 0) yield `  and ${String(more)} more${view.pods ? `: ${listPodsCommand(view)}` : ''}`;
  // Pods wait outside the record only if it has no room for them.
  const podHolders = view.holders.filter(({ podLock }) => podLock).length;
  if (view.queue.some(({ podLock }) => podLock) || podHolders >= MAX_POD_ENTRIES) {
    yield* fieldLines([['  Note', unlistedPodsText(view)]]);
  }
  const ignored = view.unreadableQueue.map(printable).join(', ');
  if (view.unreadableQueue.length > 0) {
    yield* fieldLines([['Ignored', `unreadable queue entries: ${ignored}`]]);
  }
  for (const { message } of view.pods?.problems.slice(0, MAX_POD_PROBLEMS) ?? []) {
    yield '';
    for (const line of hangingLines('Problem'.padEnd(FIELD_WIDTH + 1), printable(message), width)) {
      yield paintStdout('yellow', line);
    }
  }
}

/** The fields of a holder that depend on its kind. */
interface HolderFields {
  readonly owner: readonly Field[];
  readonly session: string;
  readonly metadata?: string | undefined;
  readonly fence: string | null;
}

function holderFields(view: HolderView, namespace: string, context: DescribeContext): HolderFields {
  const holder = holderOf(view);
  const title: Field = ['Holder', printable(view.session)];
  const stored = { metadata: metadataText(view), fence: view.fencingToken };
  switch (holder.kind) {
    case 'process': {
      const owner = [title, ['  Process', processText(holder, context)] as const];
      return { owner, session: sessionText(view), ...stored };
    }
    case 'pod': {
      const owner = podHolderFields(view, holder.pod, namespace, context.nodes.get(view.pod ?? ''));
      return { owner, session: printable(view.session), ...stored };
    }
    case 'reservation':
      return {
        owner: [title, ...reservationFields(holder, '  ')],
        session: view.sessionState === 'blank' ? sessionText(view) : reservationText(holder),
        fence: holder.fencingToken ?? view.fencingToken,
      };
  }
}

/** Returns the output fields that count the holders of a semaphore, a group or a read lock. */
function holdersFields(view: LockView): Field[] {
  const { mode, permits, holders, holding = holders.length } = view;
  if (permits) {
    const { held, limit, stated, resized } = permits;
    const excess =
      held > limit ? `, ${String(held - limit)} over the limit: their holders keep them` : '';
    const change = `to ${counted(limit, 'permit')}; its programs are configured with ${String(stated)}`;
    return [
      ['Permits', `${String(held)} of ${String(limit)} held${excess}`],
      ['Resized', resized ? change : undefined],
    ];
  }
  if (isGroup({ holders })) return [['Members', String(holders.length)]];
  if (mode !== 'shared' || holders.length === 0) return [];
  return [
    ['Readers', `${String(holding)}; a writer waits until all readers have released the lock`],
  ];
}

function reservationFields({ owner, reason }: ReservationHolder, indent = ''): Field[] {
  return [
    [`${indent}Owner`, printable(owner)],
    [`${indent}Reason`, formatIfSet(reason, printable)],
  ];
}

function attemptText(entry: EntryView): string {
  const how = entry.permits === null ? `mode ${printable(entry.mode)}` : modeText(entry);
  return `${printable(entry.attempt)}, ${how}`;
}

function waiting({ queue, longestWaitSeconds, waiting: all = queue.length }: LockView): string {
  const longest = formatIfSet(
    longestWaitSeconds,
    (wait) => `, the longest for ${durationText(wait)}`,
  );
  return `${String(all)} waiting${longest ?? ''}; in queue order`;
}

function* scheduleLines(view: ScheduleView): Generator<string> {
  yield* fieldLines([
    ['Schedule', printable(view.name)],
    ...whereFields(view),
    ['State', coloured(scheduleState(view))],
    ['Unreadable', formatIfSet(view.unreadable, printable)],
    ...planFields(view),
  ]);
  if (view.run) {
    yield '';
    yield* fieldLines(runFields(view.run, coloured(view.run.sessionState)));
  }
  yield '';
  yield* fieldLines(lastFields(view.last));
  const earlier = earlierLines(view);
  if (earlier.length === 0) return;
  yield '';
  yield 'Earlier runs';
  yield* earlier;
}

function* serverLines(view: LockServerView): Generator<string> {
  const { servers, parts, partsWithoutServer } = view;
  const missing = partsWithoutServer.length;
  const without = missing === 0 ? '' : `; ${String(missing)} of them without a server`;
  yield* fieldLines([
    ['Lock server', printable(view.name)],
    ...whereFields(view),
    ['State', coloured(view.state)],
    ['Partitions', `${String(parts)}${without}`],
    ['Servers', servers.length === 0 ? 'none running' : String(servers.length)],
  ]);
  for (const { session, sessionState, pod, address, parts: own } of servers) {
    const where = pod === null ? '' : `, Pod ${printable(pod)}`;
    const state = sessionState === 'live' ? '' : `, ${coloured(sessionState)}`;
    yield `  ${printable(session)}${where}: ${printable(address ?? '?')}, ${counted(own, 'partition')}${state}`;
  }
}

function electionFields(view: ElectionView): Field[] {
  const { leader, last } = view;
  const renewed =
    formatIfSet(view.renewedAgoSeconds, (ago) => `${durationText(ago)} ago`) ?? 'never';
  const overdue = `overdue after ${durationText(view.leaseDurationSeconds)}`;
  const whom = formatIfSet(view.resignTo, (name) => ` in favour of ${printable(name)}`) ?? '';
  return [
    ['Election', printable(view.name)],
    ...whereFields(view),
    ['State', coloured(view.state)],
    ['Leader', formatIfSet(leader, printable) ?? 'nobody'],
    ['Leading', formatIfSet(leader, () => sinceText(view.ledSeconds, view.since))],
    ['Renewed', formatIfSet(leader, () => `${renewed}; ${overdue}`)],
    ['Released', last ? undefined : formatIfSet(view.released, (at) => `at ${momentText(at)}`)],
    ['Last leader', formatIfSet(last, ({ leader: who }) => printable(who))],
    ['  Ended', formatIfSet(last, lastTermText)],
    ['Changes', `${counted(view.transitions, 'leader change')} so far`],
    [
      'Transfer',
      formatIfSet(
        view.transferTo,
        (to) => `the last leader requested a handover to ${printable(to)}`,
      ),
    ],
    ['Resign', view.resignRequested ? `the leader was asked to resign${whom}` : undefined],
    [
      'Strategy',
      formatIfSet(view.strategy, (by) => `${printable(by)}: the API server picks the leader`),
    ],
    ['Preferred', formatIfSet(view.preferredHolder, printable)],
    ['Value', formatIfSet(view.value, printable)],
    ['Priority', formatIfSet(view.priority, String)],
  ];
}

const ENDINGS: Readonly<Partial<Record<string, string>>> = {
  resigned: 'it resigned',
  asked: 'it was asked to resign',
  unhealthy: 'its health check failed',
  stopped: 'its process stopped',
  ended: 'its process had ended',
  forced: 'leasehold resign --force',
  silent: 'it stopped renewing',
} satisfies Record<TermEnding, string>;

function lastTermText({ endedAgoSeconds, ended, reason }: LastTermView): string {
  return `${agoText(endedAgoSeconds, ended)}: ${ENDINGS[reason] ?? printable(reason)}`;
}

/**
 * Lists the candidates of an election. Only candidates with a priority register in the candidate list, so other
 * candidates are not shown.
 */
function* candidateLines({ candidates, leader }: ElectionView): Generator<string> {
  if (candidates.length === 0) return;
  yield '';
  const listed = `${String(candidates.length)} with a priority, highest first`;
  yield* fieldLines([['Candidates', listed]]);
  for (const { identity, priority, session, sessionState } of candidates) {
    const leads = identity === leader ? ', leads' : '';
    const state = sessionState === 'live' ? '' : `: ${coloured(sessionState)}`;
    yield `  ${printable(identity)}: priority ${String(priority)}${leads}, session ${printable(session)}${state}`;
  }
}

function sessionFields(view: SessionView, context: DescribeContext): Field[] {
  const { voidAttempts } = view;
  const holder = holderOfSession(view);
  const common: Field[] = [
    ['Session', view.lease],
    ['Namespace', view.namespace],
    ['State', coloured(view.state)],
  ];
  if (holder.kind === 'reservation' && view.state !== 'blank') {
    return [
      ...common,
      ...reservationFields(holder),
      ['Reserved', agoText(view.renewedAgoSeconds, view.renewed)],
      ['Edited', holder.edit && editText(holder.edit)],
    ];
  }
  const left = formatIfSet(view.remainingSeconds, (seconds) =>
    seconds < 0 ? `, overdue for ${durationText(-seconds)}` : `, ${durationText(seconds)} left`,
  );
  return [
    ...common,
    [
      'Process',
      view.process === null ? 'unknown: the session was revoked' : processText(view, context),
    ],
    ['Began', agoText(view.ageSeconds, view.started)],
    ['Renewed', view.podLock ? undefined : agoText(view.renewedAgoSeconds, view.renewed)],
    [
      'TTL',
      view.podLock
        ? 'none: it belongs to a Pod lock'
        : durationText(view.ttlSeconds) + (left ?? ''),
    ],
    [
      'Void',
      voidAttempts.length === 0
        ? undefined
        : `abandoned lock requests: ${voidAttempts.map(printable).join(' ')}`,
    ],
    [
      'Challenge',
      formatIfSet(
        view.challenge,
        (id) =>
          `a waiter asks this process to confirm that it still uses the lock (attempt ${printable(id)})`,
      ),
    ],
  ];
}

function stateFields(view: StateView): Field[] {
  const { what, says, writes, changed, changedAgoSeconds } = view;
  return [
    [what === null ? 'State' : titleOf(what), printable(view.name)],
    ...whereFields(view),
    ['Value', coloured(printable(says))],
    ['Changed', agoText(changedAgoSeconds, changed)],
    ['Writes', `${String(writes)} so far`],
  ];
}

function titleOf(kind: string): string {
  return printable(kind.slice(0, 1).toUpperCase() + kind.slice(1));
}

function otherFields(view: OtherView): Field[] {
  return [
    ['Lease', view.lease],
    ['Namespace', view.namespace],
    ['Type', `${view.description} (not a lock, election or session)`],
    ['Holder', formatIfSet(view.holder, printable) ?? 'none'],
    ['Renewed', agoText(view.renewedAgoSeconds, view.renewed)],
  ];
}

function whereFields(
  view: LockView | ElectionView | ScheduleView | StateView | LockServerView,
): Field[] {
  const { namespace, name, lease } = view;
  if (view.kind === 'Lock' && view.server !== undefined) {
    return [
      ['Namespace', namespace],
      ['Server', printable(view.server)],
    ];
  }
  return [
    ['Namespace', namespace],
    ['Lease', lease === name ? undefined : lease],
  ];
}

function processText(
  { process, pod }: { readonly process: string | null; readonly pod: string | null },
  { nodes }: DescribeContext,
): string {
  if (process === null) return 'unknown';
  const node = pod === null ? undefined : nodes.get(pod);
  const where = node === undefined ? '' : ` on node ${printable(node)}`;
  if (pod === null) return printable(process);
  return pod === process
    ? `Pod ${printable(pod)}${where}`
    : `${printable(process)}, Pod ${printable(pod)}${where}`;
}

function sessionText(entry: EntryView): string {
  const { sessionState } = entry;
  const old = formatIfSet(entry.sessionAgeSeconds, (age) => `, ${durationText(age)} old`) ?? '';
  switch (sessionState) {
    case 'live':
      return entry.silentSeconds === null
        ? `live: ${leftText(entry)} of its ttl left${old}`
        : `${coloured('silent')}: has missed a renewal, ${leftText(entry)} of its ttl left${old}`;
    case 'overdue':
      return `${coloured('overdue')}: not renewed for ${leftText(entry).replace('-', '')} beyond its ttl${old}`;
    case 'blank':
      return `${coloured('blank')}: revoked, so all processes treat it as dead${old}`;
    case 'missing':
      return `${coloured('missing')}: its Lease was deleted or recreated`;
  }
}

function coloured(state: string): string {
  const { text, colour } = stateCell(state);
  return colour === undefined ? text : paintStdout(colour, text);
}

function sinceText(seconds: number | null, moment: string | null): string {
  if (seconds === null || moment === null) return 'the Lease has no start time';
  return `for ${durationText(seconds)}, since ${momentText(moment)}`;
}

function agoText(seconds: number | null, moment: string | null): string {
  if (seconds === null || moment === null) return 'never, according to the Lease';
  return `${durationText(seconds)} ago, at ${momentText(moment)}`;
}

function* eventLines(
  { events, at }: DescribeContext,
  width: number | undefined,
): Generator<string> {
  const known = events?.length === 0 ? 'none' : 'oldest first';
  const forbidden = 'cannot be shown without the RBAC verb list on events';
  yield '';
  yield* fieldLines([['Events', events ? known : forbidden]]);
  for (const { time, reason, message, type, count } of events ?? []) {
    const age = time === null ? '?' : durationText(Math.max(0, (at - Date.parse(time)) / 1_000));
    const what = `${reason}${count > 1 ? ` (${String(count)} times)` : ''}: ${message}`;
    for (const line of hangingLines(`  ${age.padEnd(6)} `, printable(what), width)) {
      yield type === 'Warning' ? paintStdout('yellow', line) : line;
    }
  }
}

function* nameLines(title: string, names: readonly string[]): Generator<string> {
  yield '';
  yield* fieldLines([
    [title, names.length === 0 ? 'no lock' : `${counted(names.length, 'lock')}:`],
  ]);
  for (const name of names) yield `  ${printable(name)}`;
}

const FIELD_WIDTH = 11;

export function* fieldLines(fields: readonly Field[]): Generator<string> {
  for (const [name, text] of fields) {
    if (text !== undefined) yield `${paintStdout('dim', name.padEnd(FIELD_WIDTH))} ${text}`;
  }
}
