import type { Holder } from '../../../diagnosis/holder/holder.ts';
import { FORMAT_VERSION, type Entry } from '../../../protocol/entry.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { statedOwner } from '../../../protocol/reservation.ts';
import type { DeathDetector } from '../../../session/liveness/death-detector.ts';
import { FollowedSessions } from '../../../session/liveness/followed-sessions.ts';
import type { Clock } from '../../../util/clock.ts';
import { MAX_NAMED_HOLDERS } from './wait-text.ts';

/**
 * A session is watched only after its entry has been in the lock's Lease for this long. Most locks are released sooner,
 * so most sessions need no watch.
 */
const OBSERVE_AFTER_MS = 1_000;

/**
 * Detects dead processes in one lock, on behalf of its waiting Pods. A waiting process would do that itself, but a
 * gated Pod runs no code.
 */
export class ProcessObserver {
  readonly #deaths: DeathDetector;
  readonly #clock: Clock;
  readonly #lock: string;
  readonly #followed: FollowedSessions;
  /** When each entry was first seen, by attempt id. */
  #since = new Map<string, number>();
  /** The attempt ids of the processes behind which a Job has timed out. */
  #blockers = new Set<string>();
  /** The reads of {@link identify}, by attempt id. Several Jobs may time out at once. */
  #reads = new Map<string, Promise<void>>();

  /** @param onDeath - called when a session has died, or has abandoned an attempt */
  constructor(deaths: DeathDetector, clock: Clock, lock: string, onDeath: () => void) {
    this.#deaths = deaths;
    this.#clock = clock;
    this.#lock = lock;
    this.#followed = new FollowedSessions(deaths, lock, onDeath);
  }

  /** Always false for the entry of a Pod, which ends only with the Pod, even if its session is missing. */
  isDead(entry: Entry): boolean {
    return !podOfEntry(entry) && this.#deaths.isDead(entry);
  }

  /** Classifies an entry by what is known of its session. */
  readonly holderOf = (entry: Entry): Holder => this.#deaths.holderOf(entry, this.#lock);

  /**
   * Reads the sessions of the first holders that may be reservations, once each. Messages would otherwise call them
   * processes until their sessions are watched, and a short `max-wait` ends before that.
   */
  async identify(record: LockRecord | undefined): Promise<void> {
    const holders = record?.holders.slice(0, MAX_NAMED_HOLDERS) ?? [];
    const candidates = holders.filter((entry) => statedOwner(entry) !== undefined);
    this.#reads = new Map(
      candidates.map((entry) => [
        entry.id,
        this.#reads.get(entry.id) ?? this.#deaths.refresh(entry),
      ]),
    );
    await Promise.all(this.#reads.values());
  }

  /**
   * Must be called when a Job times out. A `max-wait` can be too short to detect a death, so these processes must be
   * watched until they leave. Otherwise a dead one would also block every later Job.
   */
  markBlockers(record: LockRecord | undefined): void {
    this.#blockers = new Set(processEntries(record).map(({ id }) => id));
  }

  hasBlockers(record: LockRecord | undefined): boolean {
    return (
      this.#blockers.size > 0 && processEntries(record).some(({ id }) => this.#blockers.has(id))
    );
  }

  /**
   * Watches the sessions of the processes in the record.
   *
   * @param record - undefined if no Pod waits, and no blocker remains
   * @returns when to call this method again, even if nothing changes
   */
  observe(record: LockRecord | undefined): number {
    const now = this.#clock.now();
    const entries = processEntries(record);
    this.#since = new Map(entries.map(({ id }) => [id, this.#since.get(id) ?? now]));
    const untilObserved = ({ id }: Entry): number =>
      (this.#since.get(id) ?? now) + OBSERVE_AFTER_MS - now;
    this.#followed.follow(entries.filter((entry) => untilObserved(entry) <= 0));
    const delays = entries.flatMap((entry) => [
      untilObserved(entry),
      this.#deaths.delayLeft(entry),
    ]);
    return now + Math.min(...delays.filter((delay) => delay > 0));
  }

  stop(): void {
    this.#followed.stop();
  }
}

function processEntries(record: LockRecord | undefined): Entry[] {
  return [...(record?.holders ?? []), ...(record?.queue ?? [])].filter(
    (entry) => entry.version <= FORMAT_VERSION && !podOfEntry(entry),
  );
}
