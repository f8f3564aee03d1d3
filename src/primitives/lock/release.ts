import { pause } from '../../util/clock.ts';
import { isLeaseholdError, LeaseholdError } from '../../util/errors.ts';
import type { Failure, Outcome } from '../../kube/outcome.ts';
import { guardRefuses } from '../../kube/principal.ts';
import { isTemporary } from '../../kube/status-error.ts';
import { change, type Pace } from '../../kube/lease/compare-and-swap.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, recordIn, type LockRecord } from '../../protocol/record.ts';
import { settle } from '../../protocol/settle.ts';
import type { Attempt, LockTarget } from './context.ts';
import { patchOut, writeSettlement } from './writes.ts';

/**
 * After so many refusals somebody edits in a loop, or a guard refuses to settle: then only the entry is removed, which
 * needs no version, and which a guard always allows. After twice as many the attempt is disowned in public.
 */
const MOST_REFUSALS = 5;
const FIRST_RETRY_MS = 20;
const MOST_RETRY_MS = 1_000;

/**
 * Gives up an attempt that holds, or may hold, and grants to the next waiters in the same write.
 * The attempt is spent from the moment of the call. Resolves with true when its entry is known to
 * be gone, and with false when the session ended first; whoever waits then counts the session's ttl. Also
 * with false when the API server refuses it for good, and the attempt is void.
 *
 * If the session was deleted, it goes on until that would have run out.
 *
 * @param stop - if given, it goes on until this aborts although the session is lost, with few requests
 */
export async function release(
  target: LockTarget,
  attempt: Attempt,
  stop?: AbortSignal,
): Promise<boolean> {
  const { context, view } = target;
  const { session, id } = attempt;
  const pace = new ReleasePace(stop ? session.ttl * 1_000 : MOST_RETRY_MS);
  attempt.leave();
  const { clock } = context.parts;
  const leave = (
    limit: { readonly signal: AbortSignal } | { readonly patience: number },
  ): Promise<'gone' | 'absent' | undefined> =>
    change<'gone' | 'absent' | undefined>({ view, clock, pace, ...limit }, (lease) => {
      if (!stop && !session.valid && !session.isDeleted) return { result: undefined };
      // Somebody may have made another thing of the Lease: then the entry went with it.
      const record = recordIn(lease);
      if (!record) return { result: 'gone' };
      if (!mentions(record, id)) return { result: 'absent' };
      const isOrderly = pace.refusals < MOST_REFUSALS;
      return { write: () => writeRelease(target, attempt, record, isOrderly), done: () => 'gone' };
    });
  try {
    let end = await leave({ signal: stop ?? session.signal });
    if (end === undefined && !stop && session.isDeleted) {
      end = await leave({ patience: session.validUntil - clock.now() });
    }
    if (end === undefined) return false;
    attempt.gone();
    // It may have been the last one to go, and the answer to that was lost.
    if (end === 'absent') await settleEmpty(target);
    return true;
  } catch (error) {
    if (!session.isDeleted) attempt.disown('its release is refused');
    if (isLeaseholdError(error)) return false;
    throw error;
  }
}

/** Whether the attempt is over, and a record may still name it. */
export function mayRemain(attempt: Attempt | undefined): attempt is Attempt {
  return attempt?.state === 'leaving' || attempt?.state === 'void';
}

/**
 * Takes an attempt of a lost session out of the record, if no waiter has done so when that is long dead. Otherwise the next
 * process that wants the lock would wait for a ttl.
 */
export async function expire(
  target: LockTarget,
  attempt: Attempt,
  stop: AbortSignal,
): Promise<void> {
  const { context, spec, name } = target;
  const delay = 2 * attempt.session.ttl + (spec.lockDelay ?? 0);
  await pause(context.parts.clock, delay * 1_000, stop);
  if (!mayRemain(attempt) || stop.aborted) return;
  // A session that is not lost has told everybody that the attempt is void.
  if (attempt.state === 'void' && !attempt.session.signal.aborted) return;
  // What was seen last may be from before the entry came into the record.
  const view = new LeaseView(context.api, name.lease, context.parts);
  await release({ ...target, view }, attempt, stop);
}

/** Goes on after refusals, for longer than other writes do. */
class ReleasePace implements Pace {
  refusals = 0;
  #retry = FIRST_RETRY_MS;
  readonly #mostRetry: number;

  constructor(mostRetry: number) {
    this.#mostRetry = mostRetry;
  }

  met(failure: Failure): number {
    // A guard may not see yet that others are dead who would go, too: then the entry alone is removed.
    const isGuard = failure.kind === 'refused' && guardRefuses(failure.message);
    if (isGuard || !isTemporary(failure)) this.conflict();
    const delay = Math.max(this.#retry, failure.retryAfter ?? 0);
    this.#retry = Math.min(this.#mostRetry, this.#retry * 2);
    return delay;
  }

  /** @throws LeaseholdError if it is of no use to go on */
  conflict(): number {
    this.refusals += 1;
    if (this.refusals < 2 * MOST_REFUSALS) return 0;
    throw new LeaseholdError('API_ERROR', 'the release is refused');
  }

  over(): void {
    // It is used for one release.
  }
}

async function writeRelease(
  target: LockTarget,
  attempt: Attempt,
  record: LockRecord,
  isOrderly: boolean,
): Promise<Outcome<unknown>> {
  const { deaths, parts } = target.context;
  const lock = target.name.original;
  const holds = record.holders.some((entry) => entry.id === attempt.id);
  // While others share the lock, there is nothing to grant. Many of them may leave at once, which must not conflict.
  const isShared = target.spec.mode === 'shared' && record.holders.length > 1;
  if (isOrderly && holds && !isShared) {
    const settlement = settle(record, deaths.isDead, attempt.id);
    // A holder that leaves always changes the record.
    if (settlement.action === 'none') throw new Error('a release that changes nothing');
    const outcome = await writeSettlement(target, record, settlement);
    if (outcome.kind === 'done' && settlement.action === 'write') {
      for (const { id } of settlement.granted) {
        parts.observe({ type: 'granted', lock, to: id });
      }
    }
    return outcome;
  }
  const outcome = await patchOut(target, attempt, record.uid);
  if (outcome.kind !== 'done') return outcome;
  target.view.wrote(outcome.body);
  await settleEmpty(target);
  return outcome;
}

/** Whoever finds a record with neither holder nor waiter removes it; once, for tidiness. */
async function settleEmpty(target: LockTarget): Promise<void> {
  const record = recordIn(target.view.state()?.lease);
  if (!record) return;
  const settlement = settle(record, target.context.deaths.isDead);
  if (settlement.action === 'delete') await writeSettlement(target, record, settlement);
}

/** Also in an entry that nobody can read, as somebody has edited it: that blocks the lock until it is taken out. */
function mentions({ lease }: LockRecord, id: string): boolean {
  const { annotations = {} } = lease.metadata;
  return HOLDER_PREFIX + id in annotations || QUEUE_PREFIX + id in annotations;
}
