import type { Entry } from '../../../protocol/entry.ts';
import { leaseName, type LeaseName } from '../../../protocol/lease-name.ts';
import { recordIn } from '../../../protocol/record.ts';
import { LeaseView } from '../../../kube/lease/lease-view.ts';
import { unlessNotFound } from '../../../kube/status-error.ts';
import { HEDGED } from '../../../kube/transport/hedging.ts';
import { FollowedSessions } from '../../../session/liveness/followed-sessions.ts';
import { addSharedListener, removeSharedListener } from '../../../util/abort-listeners.ts';
import { inBackground } from '../../../util/clock.ts';
import { closed } from '../../../util/errors.ts';
import { Wakeup } from '../../../util/wakeup.ts';
import type { LockContext } from '../context.ts';
import { serverNow } from './expiring-entry.ts';

/** The interval for checking the cached sessions, because no callback reports a renewal or the end of a lock-delay. */
const RECHECK_MS = 250;
/** An observation starts again after this time, so that it outlasts neither its callers nor a dead watch. */
const OBSERVE_MS = 5_000;
/** A holder that seems dead and states no end may still work during its lock-delay. Callers wait only for a short one. */
const MAX_AWAITED_DELAY = 45;

/** Why a lock was not granted. An overdue holder has passed its stated end, or seems dead. */
export type Obstacle = 'holder' | 'overdue holder' | 'none';

/** Distinguishes the holders that may still work from those that only wait to be proven dead. */
export class OverdueHolders {
  readonly #context: LockContext;
  readonly #closing: AbortSignal;
  /** By Lease name. All callers share one watch. */
  readonly #waits = new Map<string, Promise<readonly string[] | undefined>>();

  constructor(context: LockContext, closing: AbortSignal) {
    this.#context = context;
    this.#closing = closing;
  }

  /** Whether a caller of this process holds the lock. Sends no request. */
  isHeldHere(name: string): boolean {
    return this.#context.sessions
      .attemptsOn(leaseName(name).lease)
      .some((attempt) => attempt.state === 'current' && attempt.isReliedOn());
  }

  /**
   * Reads the lock.
   *
   * @param alive - the ids of entries that count as holders even if they are overdue
   * @throws LeaseholdError if the read fails
   */
  async obstacle(name: string, alive: ReadonlySet<string>): Promise<Obstacle> {
    const { api, deaths } = this.#context;
    const signal = this.#closing;
    const { lease } = leaseName(name);
    const read = await api.get(lease, { ...HEDGED, signal });
    if (signal.aborted) throw closed();
    const holders = recordIn(unlessNotFound(read, `lock ${lease}`)?.body)?.holders ?? [];
    for (const entry of holders) {
      if (alive.has(entry.id)) return 'holder';
      if (entry.endsAt === undefined) await deaths.refresh(entry, signal);
      if (!this.#isOverdue(entry)) return 'holder';
    }
    return holders.length === 0 ? 'none' : 'overdue holder';
  }

  /**
   * Waits until an overdue holder has left, has proved to be alive, or may be removed. Returns the ids of the entries
   * whose sessions were renewed meanwhile.
   *
   * @param deadline - a monotonic time, soon after which the wait ends anyway
   */
  async wait(name: string, deadline: number): Promise<readonly string[]> {
    const { clock } = this.#context.deps;
    const lock = leaseName(name);
    while (clock.now() < deadline) {
      const shared =
        this.#waits.get(lock.lease) ??
        inBackground(clock, () =>
          this.#observe(lock).finally(() => this.#waits.delete(lock.lease)),
        );
      this.#waits.set(lock.lease, shared);
      const renewed = await shared;
      if (renewed) return renewed;
    }
    return [];
  }

  /** Resolves with undefined if the holders are still overdue. */
  async #observe({ lease, original }: LeaseName): Promise<readonly string[] | undefined> {
    const { api, deps, deaths } = this.#context;
    const view = new LeaseView(api, lease, deps);
    const wakeup = new Wakeup();
    const followed = new FollowedSessions(deaths, original, wakeup.wake);
    const heartbeats = new Map<string, string | undefined>();
    const isRenewed = (entry: Entry): boolean => {
      const heartbeat = deaths.heartbeatOf(entry);
      const first = heartbeats.get(entry.id) ?? heartbeat;
      heartbeats.set(entry.id, first);
      return heartbeat !== first && !deaths.seemsDead(entry);
    };
    const end = deps.clock.now() + OBSERVE_MS;
    view.subscribe(wakeup.wake);
    view.startWatch();
    addSharedListener(this.#closing, wakeup.wake);
    try {
      while (deps.clock.now() < end) {
        if (this.#closing.aborted) return [];
        const state = view.state();
        const holders = recordIn(state?.lease)?.holders ?? [];
        const isPending = (entry: Entry): boolean =>
          this.#isOverdue(entry) && !deaths.isDead(entry);
        if (state && (holders.length === 0 || !holders.every(isPending))) return [];
        const renewed = holders.filter(isRenewed);
        if (renewed.length > 0) return renewed.map(({ id }) => id);
        followed.follow(holders);
        await wakeup.sleep(deps.clock, RECHECK_MS);
      }
      return undefined;
    } finally {
      removeSharedListener(this.#closing, wakeup.wake);
      followed.stop();
      view.stopWatch();
    }
  }

  #isOverdue(entry: Entry): boolean {
    const { deaths } = this.#context;
    const { endsAt, lockDelay } = entry;
    if (deaths.isDead(entry) || (endsAt ?? Infinity) <= serverNow(this.#context)) return true;
    // Without a lock-delay, a hold ends with its session, whatever end it states.
    return deaths.seemsDead(entry) && lockDelay <= (endsAt === undefined ? MAX_AWAITED_DELAY : 0);
  }
}
