import { spanText } from '../../util/duration.ts';
import type { Entry } from '../../protocol/entry.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import type { LockTarget } from './context.ts';
import type { Hold } from './held.ts';

/** After waiting this long, a waiter logs who holds the lock. */
const PATIENCE_MS = 5_000;
/**
 * A holder seems dead if no renewal was seen for this fraction of its TTL. A live process renews every third of the
 * TTL.
 */
const SEEMS_DEAD = 0.5;
const THIS_PROCESS = 'another call of this process';

/** Like {@link heldBy}, for a hold of this process. */
export function heldHere({ acquiredAt, entry }: Hold): string {
  return `held by ${THIS_PROCESS} for ${spanText(entry.clock.now() - acquiredAt)}`;
}

/** Describes who holds the lock and for how long, from cached state only. */
export function heldBy(target: LockTarget): string | undefined {
  const record = recordIn(target.view.state()?.lease);
  return record && holderIn(record, target);
}

/**
 * Describes a holder that seems dead, because that one blocks the waiters. If there is none, describes the oldest
 * holder.
 */
function holderIn({ holders }: LockRecord, { context }: LockTarget): string | undefined {
  const { deaths, sessions, parts } = context;
  const silent = holders.find((entry) => seemsDead(entry, deaths.silenceOf(entry)));
  const [first = silent] = holders.toSorted((a, b) => (a.since ?? 0) - (b.since ?? 0));
  const shown = silent ?? first;
  if (!shown) return undefined;
  const who = sessions.ownerOf(shown) ? THIS_PROCESS : shown.session;
  const { since = NaN } = shown;
  const span = since > 0 ? ` for ${spanText(parts.clock.wall() - since)}` : '';
  const more = holders.length > 1 ? `, and by ${String(holders.length - 1)} more` : '';
  return `held by ${who}${silent ? ', which seems dead,' : ''}${span}${more}`;
}

function seemsDead({ ttl }: Entry, silence = 0): boolean {
  return silence >= ttl * 1_000 * SEEMS_DEAD;
}

/** Emits one event when a wait takes long, and one for each holder that seems dead. */
export class LongWait {
  readonly #target: LockTarget;
  readonly #attempt: string;
  readonly #since: number;
  #isTold = false;
  readonly #silent = new Set<string>();

  constructor(target: LockTarget, attempt: string) {
    this.#target = target;
    this.#attempt = attempt;
    this.#since = target.context.parts.clock.now();
  }

  look(record: LockRecord): number {
    const { context, name } = this.#target;
    const { clock, observe } = context.parts;
    const about = { lock: name.original, attempt: this.#attempt };
    let next = Infinity;
    for (const entry of record.holders) {
      const { session: holder, ttl, lockDelay } = entry;
      if (this.#silent.has(holder) || context.sessions.ownerOf(entry)) continue;
      const unseenMs = context.deaths.silenceOf(entry) ?? 0;
      if (!seemsDead(entry, unseenMs)) {
        next = Math.min(next, ttl * 1_000 * SEEMS_DEAD - unseenMs);
        continue;
      }
      this.#silent.add(holder);
      this.#isTold = true;
      const freeInMs = Math.max(0, (ttl + lockDelay) * 1_000 - unseenMs);
      observe({ type: 'holder-silent', ...about, holder, unseenMs, freeInMs });
    }
    if (this.#isTold) return next;
    const waitedMs = clock.now() - this.#since;
    if (waitedMs < PATIENCE_MS) return Math.min(next, PATIENCE_MS - waitedMs);
    const why = holderIn(record, this.#target);
    this.#isTold = why !== undefined;
    if (why !== undefined) observe({ type: 'long-wait', ...about, waitedMs, why });
    return next;
  }
}
