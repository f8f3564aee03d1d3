import { isLeaseholdError, LeaseholdError } from '../../util/errors.ts';
import type { Failure, Outcome } from '../../kube/outcome.ts';
import { isGuardDenial } from '../../kube/principal.ts';
import { isTemporary } from '../../kube/status-error.ts';
import { change, type Backoff } from '../../kube/lease/compare-and-swap.ts';
import type { RequestLimits } from '../../kube/lease/lease-api.ts';
import { RetryPolicy } from '../../kube/lease/retry-policy.ts';
import { UNLIMITED } from '../../kube/transport/urgency.ts';
import { markRemoval } from '../../protocol/arrival-marks.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { planRelease, type ReleasePlan } from '../../protocol/release-plan.ts';
import { settle } from '../../protocol/settle.ts';
import type { Attempt, LockTarget } from './context.ts';
import type { Rejoin } from './join/rejoin.ts';
import { handOver, hasEntry, removeEntries, writeSettlement } from './writes.ts';
import { ExponentialBackoff } from '../../util/backoff.ts';

const BACKOFF = { initialMs: 20, maxMs: 1_000 };
/** After this many rejections of its release, an attempt is abandoned. */
const ABANDON_AFTER_REJECTIONS = 10;

interface ReleaseOptions {
  /** If given, the release is retried at a low rate until this signal aborts, even though the session is lost. */
  readonly stop?: AbortSignal;
  readonly rejoin?: Rejoin | undefined;
}

/**
 * Removes an attempt from the lock, and grants the lock to the next waiters in the same write. The attempt is no longer
 * valid from the moment of the call.
 *
 * Resolves with true when the entry is known to be removed. Resolves with false in two cases:
 *
 * - The session ends first. Waiters must then wait for the session's TTL.
 * - The API server rejects the write permanently. The session then marks the attempt as abandoned.
 *
 * If the session was deleted, retries until the session would have expired.
 */
export async function release(
  target: LockTarget,
  attempt: Attempt,
  { stop, rejoin }: ReleaseOptions = {},
): Promise<boolean> {
  const { context, view } = target;
  const { session, id } = attempt;
  const backoff = new ReleaseBackoff(target, stop ? session.ttl * 1_000 : BACKOFF.maxMs);
  attempt.leave();
  const { clock } = context.deps;
  const urgency = stop && UNLIMITED;
  const leave = (
    limit: { readonly signal: AbortSignal } | { readonly timeoutMs: number },
  ): Promise<'gone' | 'absent' | undefined> =>
    change<'gone' | 'absent' | undefined>({ view, clock, backoff, urgency, ...limit }, (lease) => {
      if (!stop && !session.valid && !session.isDeleted) return { result: undefined };
      // If the Lease is missing or is no longer a lock, the entry is gone too.
      const record = recordIn(lease);
      if (!record) return { result: 'gone' };
      if (!hasEntry(lease, id)) return { result: 'absent' };
      return {
        write: () => writeRelease(target, attempt, record, backoff, rejoin),
        done: () => 'gone',
      };
    });
  try {
    let end = await leave({ signal: stop ?? session.signal });
    if (end === undefined && !stop && session.isDeleted) {
      end = await leave({ timeoutMs: session.validUntil - clock.now() });
    }
    if (end === undefined) return false;
    backoff.reset();
    attempt.gone();
    // An earlier write whose response was lost may have removed the last entry. Delete the Lease if it is now empty.
    if (end === 'absent') await settleEmpty(target);
    return true;
  } catch (error) {
    if (!session.isDeleted) attempt.abandon('the API server rejected the release of the lock');
    if (isLeaseholdError(error)) return false;
    throw error;
  }
}

/**
 * The backoff for releasing a lock. Unlike the backoff of other writes, it also retries after permanent rejections.
 * Conflicts, permanent rejections and denials by the guard all count as rejections.
 */
class ReleaseBackoff implements Backoff {
  rejections = 0;
  wasDenied = false;
  readonly #target: LockTarget;
  #reporter: RetryPolicy | undefined;
  readonly #backoff: ExponentialBackoff;

  constructor(target: LockTarget, maxMs: number) {
    this.#target = target;
    this.#backoff = new ExponentialBackoff({ ...BACKOFF, maxMs });
  }

  onFailure(failure: Failure): number {
    // The write also removes dead entries. The guard (admission policy) denies the write if it does not yet see those
    // entries as dead. Count the denial as a rejection, so that this holder eventually falls back to removing only its
    // own entry.
    const isGuard = failure.kind === 'refused' && isGuardDenial(failure.message);
    const isDenial = isGuard || !isTemporary(failure);
    this.wasDenied ||= isDenial;
    if (isDenial) this.onConflict();
    else this.report(failure);
    return Math.max(this.#backoff.next(), failure.retryAfter ?? 0);
  }

  report(failure: Failure): void {
    const { context, name } = this.#target;
    this.#reporter ??= new RetryPolicy(context, name.lease, { what: `lock ${name.lease}` });
    this.#reporter.report(failure, 'release');
  }

  /** @throws LeaseholdError after too many rejections */
  onConflict(): number {
    this.rejections += 1;
    if (this.rejections < ABANDON_AFTER_REJECTIONS) return 0;
    throw new LeaseholdError(
      'API_ERROR',
      'the API server has repeatedly rejected the write that releases the lock',
    );
  }

  reset(): void {
    this.#reporter?.reset();
  }
}

async function writeRelease(
  target: LockTarget,
  attempt: Attempt,
  record: LockRecord,
  backoff: ReleaseBackoff,
  rejoin: Rejoin | undefined,
): Promise<Outcome<unknown>> {
  const { deaths, deps, labelPolicy } = target.context;
  const plan = planRelease(record, {
    attemptId: attempt.id,
    isReader: target.spec.mode === 'shared',
    isDead: (entry) => target.releases?.has(entry.id) === true || deaths.isDead(entry),
    mayLabel: labelPolicy.isAllowed,
    mayRejoin: rejoin?.isPossible(record) ?? false,
    hasRejoinFailed: rejoin?.hasFailed ?? false,
    rejections: backoff.rejections,
    wasDenied: backoff.wasDenied,
  });
  const hedging = { onOutage: (cause: Failure) => backoff.report(cause) };
  const outcome = await send(target, attempt, record, plan, rejoin, { hedging });
  if (plan.labels) labelPolicy.record(outcome);
  if (outcome.kind === 'done' && plan.settlement?.action === 'write') {
    for (const { id } of plan.settlement.granted) {
      deps.observe({ type: 'granted', lock: target.name.original, to: id });
    }
  }
  return outcome;
}

async function send(
  target: LockTarget,
  attempt: Attempt,
  record: LockRecord,
  plan: ReleasePlan,
  rejoin: Rejoin | undefined,
  limits: RequestLimits,
): Promise<Outcome<unknown>> {
  const { write, settlement, labels } = plan;
  if (write === 'rejoin' && rejoin) return rejoin.write(record, settlement, limits);
  if (write === 'handover') return handOver(target, record, settlement, limits);
  if (settlement) return writeSettlement(target, record, settlement, limits);
  const annotations = plan.removesMarks ? markRemoval(record.lease) : {};
  // The labels notify the waiters that must now settle.
  const outcome = await removeEntries(target, attempt, record.uid, { labels, annotations }, limits);
  if (outcome.kind !== 'done') return outcome;
  target.view.wrote(outcome.body);
  await settleEmpty(target);
  return outcome;
}

/** Deletes the record if it has no holders or waiters. Best effort: tries only once. */
async function settleEmpty(target: LockTarget): Promise<void> {
  const record = recordIn(target.view.state()?.lease);
  if (!record) return;
  const settlement = settle(record, target.context.deaths.isDead);
  if (settlement.action === 'delete') await writeSettlement(target, record, settlement);
}
