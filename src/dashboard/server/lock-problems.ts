import { holderOf } from '../../diagnosis/holder/holder.ts';
import { holderName, processName } from '../../diagnosis/holder/name.ts';
import {
  isOfDeadHolder,
  type LockProblem,
  type LockProblemKind,
} from '../../diagnosis/locks/lock-problem.ts';
import { causeText } from '../../diagnosis/problem.ts';
import type { HolderView, LockView } from '../../inspect/views.ts';
import { podHoldText } from '../../cli-runtime/output/holder-text.ts';
import { parseTimestamp, type Problem, type UnreadableEntry } from '../shared/messages.ts';
import { actionOn, deletePod, removeEntry } from './actions.ts';
import { remedyAction } from './remedy-action.ts';

const LOCK_STATES: Readonly<Record<LockProblemKind, string>> = {
  'session-silent': 'deserted',
  'session-overdue': 'deserted',
  'session-restarted': 'deserted',
  'session-revoked': 'deserted',
  'session-abandoned': 'deserted',
  'session-missing': 'deserted',
  'holder-newer': 'deserted',
  'holder-unreadable': 'blocked',
  'holder-edited': 'edited',
  'waiter-unreadable': 'damaged',
  'waiter-ended': 'not taken',
  unexplained: 'not taken',
  'lock-paused': 'paused',
  'lock-terminating': 'blocked',
  'too-few-permits': 'no permits',
  'lower-limit': 'lower limit',
  'held-long': 'held long',
  reserved: 'reserved',
  'left-behind': 'left behind',
};

/** How the page presents a problem. The tone and the remedy always come from the diagnosis. */
export type Presentation = Pick<Problem, 'state'> &
  Partial<Pick<Problem, 'sentence' | 'action' | 'affected' | 'since'>>;

export function presentLockProblem(
  view: LockView,
  problem: LockProblem,
  now: number,
  [damage]: readonly UnreadableEntry[] = [],
): Presentation {
  const { kind, entry, remedy } = problem;
  const state = LOCK_STATES[kind];
  if (kind === 'holder-unreadable') return { state, ...unreadable(view, damage) };
  const holder = view.holders.find(({ attempt }) => attempt === entry?.id);
  if (holder && kind === 'held-long') return { state, ...heldLong(view, holder) };
  const waiter = kind === 'unexplained' ? entry?.holder : undefined;
  const action =
    waiter?.kind === 'process' && waiter.pod !== null
      ? deletePod(view.namespace, waiter.pod, { waitsFor: view.name })
      : remedyAction(remedy, view, entry?.id);
  // Such a cause starts with the holder's name, which must not be capitalized.
  const startsWithName = isOfDeadHolder(problem) || kind === 'holder-newer';
  return {
    state,
    ...(startsWithName && { sentence: `${causeText(problem, now)}.` }),
    ...(action && { action }),
  };
}

function unreadable(
  view: LockView,
  damage: UnreadableEntry | undefined,
): Omit<Presentation, 'state'> {
  const [attempt = ''] = view.unreadableHolders;
  const what = damage?.by
    ? `Its holder annotation was edited by ${damage.by} and`
    : 'Its holder annotation';
  const holder = view.probableHolders.find(({ sessionState }) => sessionState === 'live');
  const how =
    holder && holderOf(holder).kind === 'reservation'
      ? 'has probably reserved it'
      : 'is alive and probably holds it';
  const lives = holder ? ` ${processName(holder)} ${how}.` : '';
  return {
    since: damage?.at ?? null,
    sentence: `${what} cannot be read. The lock cannot be acquired.${lives}`,
    action: holder?.pod ? deletePod(view.namespace, holder.pod) : removeEntry(view, attempt),
  };
}

function heldLong(view: LockView, entry: HolderView): Omit<Presentation, 'state'> {
  const { namespace, name, queue, waiting = queue.length } = view;
  const holder = holderOf(entry);
  const heldBy = (who: string) => ({
    since: parseTimestamp(entry.since),
    sentence: `Held by ${who}. ${waiting} waiting.`,
  });
  switch (holder.kind) {
    case 'process': {
      const { pod } = holder;
      return {
        ...heldBy(`${pod ? `Pod ${pod}` : processName(holder)}, which is alive`),
        action: pod ? deletePod(namespace, pod, { lock: name }) : actionOn('ask', view),
      };
    }
    case 'pod':
      // A Job may run for hours, so there is no button.
      return heldBy(`${holderName(holder, 'label', namespace)}, ${podHoldText(holder.pod)}`);
    case 'reservation':
      return heldBy(holderName(holder, 'message'));
  }
}
