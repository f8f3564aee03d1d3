import type { HolderState } from '../../../diagnosis/holder/state.ts';
import type { LockProblem } from '../../../diagnosis/locks/lock-problem.ts';
import type { ObservedEntry, ObservedLock } from '../../../diagnosis/locks/observed-lock.ts';
import { diagnoseLock } from '../../../diagnosis/locks/problems.ts';
import { causeText, remedyText } from '../../../diagnosis/problem.ts';
import { factsOf, type Facts } from '../../../inspect/facts.ts';
import { observeLock } from '../../../inspect/observe-lock.ts';
import { Snapshot } from '../../../inspect/snapshot.ts';
import type { LeaseApi } from '../../../kube/lease/lease-api.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { plainCommandText } from '../../../cli-runtime/output/command-line.ts';
import type { StuckQueue } from '../../cache/stuck-queues.ts';
import type { Report, StuckBehind } from '../../events/report.ts';

/** The sessions of further holders and waiters are not read, and count as live. */
const MAX_HOLDERS = 10;
const MAX_WAITERS = 3;

const NOT_BLOCKING: readonly LockProblem['kind'][] = ['waiter-unreadable', 'holder-edited'];

const BEHIND: Readonly<Record<HolderState, StuckBehind>> = {
  live: 'alive',
  silent: 'alive',
  abandoned: 'alive',
  overdue: 'silent',
  restarted: 'silent',
  revoked: 'blank',
  missing: 'missing',
};

type StuckCause = Pick<
  Extract<Report, { type: 'stuck' }>,
  'behind' | 'problem' | 'cause' | 'remedy'
>;

/**
 * Reads a stuck lock and its sessions, which the operator does not cache, and diagnoses the lock.
 *
 * @returns undefined if a read has failed, or if the queue has moved meanwhile
 */
export async function readStuckCause(
  { lock, standsMs }: StuckQueue,
  get: (name: string) => ReturnType<LeaseApi['get']>,
  wall: number,
): Promise<StuckCause | undefined> {
  const read = await get(lock.name);
  if (read.kind !== 'done') return undefined;
  const facts = factsOf(read.body);
  if (facts.kind !== 'lock' || facts.holders[0]?.id !== lock.holders[0]?.id) return undefined;
  const entries = [...facts.holders.slice(0, MAX_HOLDERS), ...facts.queue.slice(0, MAX_WAITERS)];
  const names = new Set(entries.map(({ session }) => session));
  const sessions: Facts[] = [];
  for (const name of names) {
    const session = await get(name);
    if (session.kind === 'done') sessions.push(factsOf(session.body));
    else if (!isMissing(session)) return undefined;
  }
  const now = read.serverTime ?? wall;
  const known = observeLock(new Snapshot(sessions, now), facts);
  const orLive = (entry: ObservedEntry): ObservedEntry =>
    names.has(entry.session) ? entry : { ...entry, state: 'live' };
  const observed = {
    ...known,
    holders: known.holders.map(orLive),
    queue: known.queue.map(orLive),
    movedAt: now - standsMs,
  };
  const problem = diagnoseLock(observed, now).find(({ kind }) => !NOT_BLOCKING.includes(kind));
  if (!problem) return undefined;
  return {
    behind: behindOf(observed),
    problem: problem.kind,
    cause: causeText(problem, now),
    remedy: remedyOf(problem, observed),
  };
}

/** The safe remedy for an unreadable holder depends on all sessions of the namespace, which `describe` reads. */
function remedyOf({ kind, remedy }: LockProblem, { lease, namespace }: ObservedLock): string {
  return kind === 'holder-unreadable'
    ? plainCommandText(['leasehold', 'describe', lease, '-n', namespace])
    : remedyText(remedy, plainCommandText);
}

function behindOf({ holders: [first], unreadableHolders }: ObservedLock): StuckBehind {
  if (!first) return unreadableHolders.length > 0 ? 'unreadable' : 'nobody';
  switch (first.holder.kind) {
    case 'pod':
      return 'pod';
    case 'process':
    case 'reservation':
      return BEHIND[first.state];
  }
}
