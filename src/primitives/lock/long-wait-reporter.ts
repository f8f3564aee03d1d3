import type { LockRecord } from '../../protocol/record.ts';
import { terminatingText } from '../../protocol/terminating.ts';
import { LONG_WAIT_MS } from '../hold/long-wait-timer.ts';
import type { LockTarget } from './context.ts';
import { describeHolders, describeTooFewPermits, oldestOf } from './held-by.ts';
import { eventWithMessage, type Message } from '../../util/message.ts';

/** A cause that neither a release nor a TTL ends, and that is therefore reported at once. */
type Block = 'terminating' | 'too few permits' | 'reserved';

/**
 * Emits one event if a caller has waited a long time for a lock. Also emits one event for each holder that seems dead.
 */
export class LongWaitReporter {
  readonly #target: LockTarget;
  readonly #attempt: string;
  readonly #since: number;
  #isReported = false;
  readonly #reportedBlocks = new Set<Block>();
  readonly #reportedSilent = new Set<string>();

  constructor(target: LockTarget, attempt: string) {
    this.#target = target;
    this.#attempt = attempt;
    this.#since = target.context.deps.clock.now();
  }

  /** Reports at once that the Lease is being deleted, because no TTL limits that wait. */
  reportTerminating({ lease }: LockRecord): void {
    this.#reportBlock('terminating', { text: terminatingText(lease) });
  }

  check(record: LockRecord): number {
    const { context, name } = this.#target;
    const { clock, observe } = context.deps;
    const about = { lock: name.original, attempt: this.#attempt };
    for (const entry of record.holders) {
      const { session: holder } = entry;
      if (this.#reportedSilent.has(holder) || context.sessions.ownerOf(entry)) continue;
      const unseenMs = context.deaths.watchSilence(entry);
      if (unseenMs === undefined) continue;
      this.#reportedSilent.add(holder);
      const freeInMs = context.deaths.freeInMs(entry);
      observe({ type: 'holder-silent', ...about, holder, unseenMs, freeInMs });
    }
    const tooFew = describeTooFewPermits(record, this.#target);
    if (tooFew !== undefined) this.#reportBlock('too few permits', tooFew);
    else this.#reportReservation(record);
    if (this.#isReported || tooFew !== undefined) return Infinity;
    const waitedMs = clock.now() - this.#since;
    if (waitedMs < LONG_WAIT_MS) return LONG_WAIT_MS - waitedMs;
    const why = describeHolders(record, this.#target);
    this.#isReported = why !== undefined;
    if (why !== undefined) this.#reportWait(why);
    return Infinity;
  }

  #reportReservation(record: LockRecord): void {
    const { context, view } = this.#target;
    if (view.isFiltered && !view.synced) return;
    const oldest = oldestOf(record.holders);
    const holder = oldest && context.deaths.holderOf(oldest);
    if (holder?.kind !== 'reservation') return;
    const reservedBy = holder.owner;
    this.#isReported = true;
    const why = describeHolders(record, this.#target) ?? { text: '' };
    this.#reportBlock('reserved', why, { reservedBy });
  }

  #reportBlock(cause: Block, why: Message, more?: { reservedBy: string }): void {
    if (this.#reportedBlocks.has(cause)) return;
    this.#reportedBlocks.add(cause);
    this.#reportWait(why, more);
  }

  #reportWait(why: Message, more?: { reservedBy: string }): void {
    const { context, name } = this.#target;
    const { clock, observe } = context.deps;
    const waitedMs = clock.now() - this.#since;
    const about = { lock: name.original, attempt: this.#attempt, waitedMs };
    observe(eventWithMessage({ type: 'long-wait', ...about, why: why.text, ...more }, why));
  }
}
