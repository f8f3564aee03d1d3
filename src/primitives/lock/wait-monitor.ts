import { Observation } from '../../util/observation.ts';
import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { settle, type RecordChange } from '../../protocol/settle.ts';
import type { LeaseView } from '../../kube/lease/lease-view.ts';
import { FollowedSessions } from '../../session/followed-sessions.ts';
import type { Attempt, LockTarget } from './context.ts';
import { LongWaitReporter } from './held-by.ts';
import type { AttemptPosition } from './attempt-position.ts';

/** A waiter watches the sessions of the holders, and of this many waiters at the head of the queue. */
const OBSERVED_WAITERS = 3;
/**
 * A waiter starts to watch the holders' sessions only after the holders have been unchanged for this long. Frequent
 * holder changes show that no dead holder blocks the lock. The delay is a tenth of the TTL if that is shorter. Each
 * waiter ahead in the queue adds the same delay again, up to half the TTL in total.
 */
const OBSERVE_AFTER_MS = 1_000;
/**
 * When the lock can be granted, the first waiter writes the grant immediately. The other waiters are fallbacks, and
 * wait this long per queue position.
 */
const SETTLE_STAGGER_MS = 20;
const MAX_SETTLE_STAGGER_MS = 500;
/**
 * A waiter periodically asks a holder to confirm its entry (a challenge). The interval doubles each time, up to this
 * many TTLs.
 */
const MAX_CHALLENGE_TTLS = 64;

type WaitingPosition = AttemptPosition & { kind: 'absent' | 'waiting' };

/**
 * Monitors a lock for one waiter. Watches the sessions of the holders and of the first waiters, and decides when to
 * remove dead entries and grant the lock. Also asks live holders to confirm that they still hold the lock.
 */
export class WaitMonitor {
  readonly #target: LockTarget;
  readonly #attempt: Attempt;
  readonly #followed: FollowedSessions;
  /**
   * The schedule for asking each holder to confirm its entry: when the holder was first seen, when it was last asked,
   * and the delay until the next request.
   */
  readonly #challenges = new Map<string, { since: number; challenged?: number; wait: number }>();
  readonly #longWait: LongWaitReporter;
  #dueSince: number | undefined;
  #nextCheckAt = Number.POSITIVE_INFINITY;

  constructor(target: LockTarget, attempt: Attempt, wake: () => void) {
    this.#target = target;
    this.#attempt = attempt;
    this.#longWait = new LongWaitReporter(target, attempt.id);
    this.#followed = new FollowedSessions(target.context.deaths, target.name.original, wake);
  }

  stop(): void {
    this.#followed.stop();
  }

  /** Milliseconds until the record must be checked again, even without an event. */
  get nextCheckInMs(): number {
    return Math.max(0, this.#nextCheckAt - this.#now);
  }

  check(found: AttemptPosition): void {
    this.#nextCheckAt = Number.POSITIVE_INFINITY;
    if (found.kind === 'terminating') this.#longWait.reportTerminating(found.record);
    if (found.kind !== 'absent' && found.kind !== 'waiting') return;
    this.#target.context.sessions.abandonStaleEntries([
      ...found.record.holders,
      ...found.record.queue,
    ]);
    for (const entry of found.record.holders) {
      const left = this.#target.context.deaths.delayLeft(entry);
      if (left > 0) this.#scheduleCheck(this.#now + left);
    }
    const index = found.kind === 'waiting' ? found.index : found.record.queue.length;
    this.#follow(found.record, index);
    // Wait at least 1 ms, because a delay below the clock's precision would never elapse.
    this.#scheduleCheck(this.#now + Math.max(1, this.#longWait.check(found.record)));
    // Waiters take turns, in queue order, to ask the holders whether they still hold the lock. Count only live waiters
    // for this order, because an etcd restore may have brought back dead waiters.
    const { isDead } = this.#target.context.deaths;
    const living = found.record.queue.slice(0, index).filter((entry) => !isDead(entry));
    this.#challenge(found.record, living.length);
  }

  /**
   * Returns the write that removes dead entries and grants the lock, if this waiter should send it now. A write is
   * needed if a holder is dead or abandoned, or if a waiter can be granted the lock.
   */
  dueSettlement(found: WaitingPosition): RecordChange | undefined {
    const settlement = this.#settlement(found.record);
    if (!settlement) {
      this.#dueSince = undefined;
      return undefined;
    }
    const now = this.#now;
    this.#dueSince ??= now;
    const index = found.kind === 'waiting' ? found.index : found.record.queue.length;
    const turn = Math.min(MAX_SETTLE_STAGGER_MS, index * SETTLE_STAGGER_MS);
    if (now >= this.#dueSince + turn) return settlement;
    this.#scheduleCheck(this.#dueSince + turn);
    return undefined;
  }

  #settlement(record: LockRecord): RecordChange | undefined {
    const { isDead } = this.#target.context.deaths;
    const settlement = settle(record, isDead);
    if (settlement.action === 'none') return undefined;
    const freed = record.holders.length === 0 || record.holders.some(isDead);
    // Do not write only to remove dead waiters. The next grant removes them.
    const grants = settlement.action === 'write' && settlement.granted.length > 0;
    return settlement.action === 'delete' || freed || grants ? settlement : undefined;
  }

  #follow(record: LockRecord, index: number): void {
    const { deaths, sessions } = this.#target.context;
    const shortest = Math.min(...[...record.holders, ...record.queue].map((entry) => entry.ttl));
    const ttl = Number.isFinite(shortest) ? shortest * 1_000 : 0;
    const delay = Math.min(OBSERVE_AFTER_MS, ttl / 10) * (1 + index);
    const history = holderHistoryOf(this.#target.view);
    const cappedDelay = Math.min(delay, ttl / 2);
    const from = history.update(record, this.#now) + cappedDelay;
    if (this.#now < from) this.#scheduleCheck(from);
    // Measure the delay for each holder separately. In a busy semaphore the set of holders keeps changing, so a common
    // timer would never expire. A dead holder would then never be watched.
    const holders = record.holders.filter(
      ({ id }) => this.#now >= history.sinceOf(id) + cappedDelay,
    );
    if (this.#now < from && holders.length === 0) {
      this.#followed.keep([...record.holders, ...record.queue]);
      return;
    }
    const anyDead = [...record.holders, ...record.queue].some(deaths.isDead);
    const waiters = anyDead ? record.queue : record.queue.slice(0, OBSERVED_WAITERS);
    const others = [...holders, ...(this.#now < from ? [] : waiters)].filter(
      // Do not watch this process's active entries. Do watch entries that are left over from its ended attempts,
      // because those entries must be proven dead before removal.
      (entry) => entry.version <= FORMAT_VERSION && !sessions.isCurrentEntry(entry),
    );
    this.#followed.follow(others, index);
  }

  /**
   * Asks live holders to confirm that they still hold the lock (a challenge). An etcd restore or a manual edit may have
   * brought back the entry of a holder that had already released the lock.
   */
  #challenge(record: LockRecord, index: number): void {
    const { deaths, deps } = this.#target.context;
    const challenged = new Set<string>();
    const challengedAt = ({ id }: Entry): number => this.#challenges.get(id)?.challenged ?? -1;
    for (const entry of [...record.holders].sort((a, b) => challengedAt(a) - challengedAt(b))) {
      if (deaths.isDead(entry) || entry.version > FORMAT_VERSION) continue;
      // Skip a dead holder, which cannot answer. Its entry remains only because its `lockDelay` has not passed yet.
      if (deaths.delayLeft(entry) > 0) continue;
      if (entry.session === this.#attempt.session.name) continue;
      const ttl = entry.ttl * 1_000;
      const challenge = this.#challenges.get(entry.id) ?? { since: this.#now, wait: 2 * ttl };
      this.#challenges.set(entry.id, challenge);
      // Compute the due time on each check, because it depends on the queue position, which may have changed.
      const dueAt = (challenge.challenged ?? challenge.since) + challenge.wait * (1 + index);
      if (this.#now < dueAt) {
        this.#scheduleCheck(dueAt);
        continue;
      }
      // A session's Lease can store only one challenge (a request to confirm an entry). Postpone a second challenge
      // until the session has processed the first.
      // Also postpone it while the API server is slow: the holder's next renewal would conflict, and it may not have
      // the time for a second one.
      if (challenged.has(entry.session) || this.#attempt.session.latencyMs > ttl / 10) {
        this.#scheduleCheck(this.#now + ttl);
        continue;
      }
      challenged.add(entry.session);
      challenge.wait = Math.min(challenge.wait * 2, ttl * MAX_CHALLENGE_TTLS);
      challenge.challenged = this.#now;
      const lock = this.#target.name.original;
      deps.observe({ type: 'challenge', lock, session: entry.session, attempt: entry.id });
      void deaths.challenge(entry);
      this.#scheduleCheck(this.#now + challenge.wait * (1 + index));
    }
    for (const id of this.#challenges.keys()) {
      if (!record.holders.some((entry) => entry.id === id)) this.#challenges.delete(id);
    }
  }

  #scheduleCheck(moment: number): void {
    this.#nextCheckAt = Math.min(this.#nextCheckAt, moment);
  }

  get #now(): number {
    return this.#target.context.deps.clock.now();
  }
}

/**
 * Checks the sessions that still block a lock after its callers have given up. Waits that are too short to observe
 * the holders, and too rare to share a {@link HolderHistory}, would otherwise never get past a dead holder.
 */
export function checkBlockers({ context, name, view }: LockTarget): void {
  const record = recordIn(view.state()?.lease);
  if (!record) return;
  for (const entry of [...record.holders, ...record.queue.slice(0, OBSERVED_WAITERS)]) {
    if (entry.version > FORMAT_VERSION || context.sessions.isCurrentEntry(entry)) continue;
    context.deaths.checkInBackground(entry, name.original);
  }
}

/** Tracks how long a lock has had the same holders, as seen by this process. */
class HolderHistory {
  readonly #all = new Observation();
  #each = new Map<string, number>();

  /** Records the holders as seen at `now`. Returns the time since which the set of holders has been unchanged. */
  update({ holders }: LockRecord, now: number): number {
    const since = this.#all.observe(holders.map(({ id }) => id).join(' '), now);
    if (since === now) {
      this.#each = new Map(holders.map(({ id }) => [id, this.#each.get(id) ?? now]));
    }
    return since;
  }

  /** The time at which this holder was first seen, regardless of changes to the other holders. */
  sinceOf(id: string): number {
    return this.#each.get(id) ?? this.#all.since ?? 0;
  }
}

const histories = new WeakMap<LeaseView, HolderHistory>();

/**
 * Returns the `HolderHistory` of a lock. All attempts that use this view share the history, so that a series of short
 * waits can still detect a dead holder.
 */
function holderHistoryOf(view: LeaseView): HolderHistory {
  let history = histories.get(view);
  if (!history) {
    history = new HolderHistory();
    histories.set(view, history);
  }
  return history;
}
