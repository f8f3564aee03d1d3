import { holderOfEntry, type ReservationHolder } from '../../diagnosis/holder/holder.ts';
import { editClause, holderName } from '../../diagnosis/holder/name.ts';
import { endReservation } from '../../diagnosis/holder/remedy.ts';
import { resizeCommand } from '../../diagnosis/remedies.ts';
import { spanText } from '../../util/duration.ts';
import { counted } from '../../util/text.ts';
import type { Entry } from '../../protocol/entry.ts';
import { lockDelayOf } from '../../protocol/lock-delay.ts';
import { limitFor, limitOf, strictestOf, weightOf } from '../../protocol/mode.ts';
import { isLockPaused } from '../../protocol/permits.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { terminatingText } from '../../protocol/terminating.ts';
import type { LockTarget } from './context.ts';
import { THIS_PROCESS } from '../hold/process-hold.ts';
import { suggesting, type Command, type Message } from '../../util/message.ts';

/** What to say about a holder that seems dead. */
interface SilenceAdvice {
  /** Whether the caller keeps waiting, and so takes over from that holder. */
  readonly isWaiting?: boolean;
  /** Whether to name the command that frees the lock. It is for the users of commands, whose TTL is long. */
  readonly namesRelease?: boolean;
}

/** Describes who holds the lock and for how long, from cached state only. */
export function heldBy(target: LockTarget, advice: SilenceAdvice = {}): Message | undefined {
  const record = recordIn(target.view.state()?.lease);
  if (record?.isTerminating) return { text: terminatingText(record.lease) };
  return (
    record && (describeTooFewPermits(record, target) ?? describeHolders(record, target, advice))
  );
}

/** Explains a wait for which {@link heldBy} knows no holder. */
export function describeUnheld({ view }: LockTarget): string {
  return view.state()?.lease
    ? 'it has no holder, but the next grant is not complete: raise the timeout'
    : 'the API server has not responded in time: raise the timeout';
}

/** Describes a first waiter that no release can satisfy, and that blocks all others. */
export function describeTooFewPermits(
  { queue: [next], resized }: LockRecord,
  { context, name }: LockTarget,
): Message | undefined {
  if (next?.mode !== 'permit' || isLockPaused(resized) || context.deaths.isDead(next))
    return undefined;
  const limit = limitOf(next, resized);
  if (next.weight <= limit) return undefined;
  const who = context.sessions.ownerOf(next)
    ? 'a call of this process'
    : holderName(holderOfEntry(next), 'message');
  const wanted = String(next.weight);
  return suggesting(
    `its first waiter, ${who}, needs ${wanted} permits, but it was resized to ${limit}; end that call, or run`,
    resizeCommand(name.lease, context.api.namespace, next.weight, next),
  );
}

/**
 * Describes one holder for a message. Prefers a holder that seems dead, because it explains why the waiters are
 * blocked. Otherwise describes the oldest holder.
 */
export function describeHolders(
  record: LockRecord,
  target: LockTarget,
  { isWaiting = false, namesRelease = false }: SilenceAdvice = {},
): Message | undefined {
  const { holders, queue, resized } = record;
  const { context, name, view } = target;
  // A waiter far back receives no events, so the holder that it knows has probably released the lock.
  if (view.isFiltered && !view.synced) return { text: `busy, with about ${queue.length} waiters` };
  const { deaths, sessions, deps } = context;
  const silent = holders.find((entry) => deaths.seemsDead(entry));
  const shown = silent ?? oldestOf(holders);
  if (!shown)
    return isLockPaused(resized)
      ? { text: 'paused until somebody runs leasehold resume' }
      : undefined;
  const holder = deaths.holderOf(shown, name.lease);
  const who = sessions.ownerOf(shown) ? THIS_PROCESS : holderName(holder, 'message');
  const { since = NaN } = shown;
  const span = since > 0 ? ` for ${spanText(deps.clock.wall() - since)}` : '';
  const others = holders.length > 1 ? `, and by ${holders.length - 1} more` : '';
  const more = others + lowerLimitClause(record, target);
  switch (holder.kind) {
    case 'reservation':
      return heldByReservation(holder, context.api.namespace, span, more);
    case 'process':
    case 'pod': {
      if (!silent) return { text: `held by ${who}${span}${more}` };
      const takeover = isWaiting
        ? `unless it renews, it loses the lock in ${Math.ceil(deaths.freeInMs(silent) / 1_000)} s`
        : `taking over needs a wait of more than ${spanText(silent.ttl * 1_000 + lockDelayOf(silent))}`;
      const text = `held by ${who}, which seems dead,${span}${more}; ${takeover}`;
      if (!namesRelease || holder.kind !== 'process') return { text };
      const flags = ['--force', '--attempt', silent.id, '-n', context.api.namespace];
      const intro = `${text}; if it has exited and has no writes in flight, run`;
      return suggesting(intro, ['leasehold', 'release', name.lease, ...flags]);
    }
  }
}

/** Names the lowest limit if the users of a semaphore differ, because the number of holders then surprises. */
function lowerLimitClause(
  { holders, queue, resized }: LockRecord,
  { context, spec }: LockTarget,
): string {
  const strictest = strictestOf([...holders, ...queue.slice(0, 1)], resized);
  if (!strictest || spec.mode !== 'permit') return '';
  const [own, lowest] = [limitFor(spec.of, resized), limitOf(strictest, resized)];
  if (lowest < own) {
    const who = context.sessions.ownerOf(strictest)
      ? 'another call of this process'
      : holderName(context.deaths.holderOf(strictest), 'message');
    const role = holders.includes(strictest) ? '' : ', the first waiter,';
    return `; ${who}${role} limits it to ${counted(lowest, 'permit')}`;
  }
  return holders.every((holder) => limitOf(holder, resized) > own)
    ? `; this call limits it to ${counted(own, 'permit')}, with ${weightOf(holders)} in use`
    : '';
}

export function oldestOf(holders: readonly Entry[]): Entry | undefined {
  return holders.toSorted((a, b) => (a.since ?? 0) - (b.since ?? 0))[0];
}

export function heldByReservation(
  holder: ReservationHolder,
  namespace: string,
  span = '',
  more = '',
): Message {
  const text = `held by ${holderName(holder, 'message')}${span}${editClause(holder)}${more}`;
  const [{ command }] = endReservation(holder, namespace);
  if (!command) return { text };
  const message = suggesting(`${text}; if ${holder.owner} has finished, run`, command);
  if (/^\w[\w./@-]*$/.test(holder.owner)) return message;
  // Only the CLI can quote an owner's name for the shell, so applications get a command without that name.
  const describe: Command = [
    'leasehold',
    'describe',
    holder.lock ?? holder.session,
    '-n',
    namespace,
  ];
  return {
    ...message,
    text: suggesting(`${text}; for the ${command[1] ?? ''} command, see`, describe).text,
  };
}
