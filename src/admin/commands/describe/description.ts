import { holderOfSession } from '../../../diagnosis/holder/holder.ts';
import { editText } from '../../../protocol/edited-reservation.ts';
import type { TermEnding } from '../../../protocol/last-term.ts';
import type {
  ElectionView,
  LastTermView,
  LockServerView,
  OtherView,
  ScheduleView,
  SessionView,
  StateView,
  View,
} from '../../../inspect/views.ts';
import { advice, type Advice } from '../../output/advice.ts';
import { hangingLines } from '../../../cli-runtime/output/wrapped.ts';
import { scheduleState } from '../../../inspect/shown-state.ts';
import { paintStdout, terminalWidth } from '../../../cli-runtime/output/paint.ts';
import { queueLines } from './queue-lines.ts';
import {
  earlierLines,
  lastFields,
  momentText,
  planFields,
  queuedLines,
  runFields,
  unfinishedLines,
} from '../../output/schedule-lines.ts';
import { counted, durationText, formatIfSet, printable } from '../../../cli-runtime/output/text.ts';
import {
  type DescribeContext,
  type Field,
  reservationFields,
  whereFields,
  processText,
  coloured,
  sinceText,
  agoText,
  fieldLines,
} from './fields.ts';
import { lockLines } from './lock-lines.ts';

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
  if (earlier.length > 0) yield* ['', 'Earlier runs', ...earlier];
  const unfinished = unfinishedLines(view);
  if (unfinished.length > 0) yield* ['', 'Unfinished ticks', ...unfinished];
  const queued = queuedLines(view);
  if (queued.length > 0) yield* ['', 'Queued ticks', ...queued];
}

function* serverLines(view: LockServerView): Generator<string> {
  const { servers, parts, partsWithoutServer } = view;
  const missing = partsWithoutServer.length;
  const without = missing === 0 ? '' : `; ${missing} of them without a server`;
  yield* fieldLines([
    ['Lock server', printable(view.name)],
    ...whereFields(view),
    ['State', coloured(view.state)],
    ['Partitions', `${parts}${without}`],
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
  const listed = `${candidates.length} with a priority, highest first`;
  yield* fieldLines([['Candidates', listed]]);
  for (const { identity, priority, session, sessionState } of candidates) {
    const leads = identity === leader ? ', leads' : '';
    const state = sessionState === 'live' ? '' : `: ${coloured(sessionState)}`;
    yield `  ${printable(identity)}: priority ${priority}${leads}, session ${printable(session)}${state}`;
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
    ['Writes', `${writes} so far`],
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

function* eventLines(
  { events, eventsFailure, at }: DescribeContext,
  width: number | undefined,
): Generator<string> {
  const known = events?.length === 0 ? 'none' : 'oldest first';
  const forbidden = 'cannot be shown without the RBAC verb list on events';
  yield '';
  const unknown = eventsFailure === undefined ? forbidden : 'unknown';
  yield* fieldLines([['Events', events ? known : unknown]]);
  if (eventsFailure !== undefined) yield* hangingLines('  ', printable(eventsFailure), width);
  for (const { time, reason, message, type, count } of events ?? []) {
    const age = time === null ? '?' : durationText(Math.max(0, (at - Date.parse(time)) / 1_000));
    const what = `${reason}${count > 1 ? ` (${count} times)` : ''}: ${message}`;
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
