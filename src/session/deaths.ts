import { inBackground, pause } from '../util/clock.ts';
import type { Entry } from '../protocol/entry.ts';
import { CHALLENGE_ANNOTATION, type Lease } from '../protocol/lease.ts';
import { lockDelayOf } from '../protocol/lock-delay.ts';
import type { Parts } from '../util/parts.ts';
import { ASKER, type LeaseApi } from '../kube/lease/lease-api.ts';
import { WatchedSession } from './watched-session.ts';

/** The most sessions that are remembered. The one that was used longest ago is forgotten first. */
const MOST_REMEMBERED = 2_000;
/** How long a death counts, after the lock-delay. A restore of etcd may bring the session back to life. */
const FORGOTTEN_AFTER_MS = 3_600_000;
/** Between two looks at a session that may be alive or dead. */
const LOOK_AGAIN_MS = 500;

/**
 * Which sessions of other processes are dead, as far as this process knows. That knowledge outlives the attempts
 * that gathered it, so that many short waits add up to a long one.
 */
export class Deaths {
  readonly #api: LeaseApi;
  readonly #parts: Parts;
  readonly #sessions = new Map<string, WatchedSession>();
  readonly #listeners = new Set<() => void>();
  readonly #burials = new Set<() => void>();

  constructor(api: LeaseApi, parts: Parts) {
    this.#api = api;
    this.#parts = parts;
  }

  /** Whether the entry no longer counts: its session disowns it, or has been dead for the lock-delay. */
  readonly isDead = (entry: Entry): boolean => {
    const session = this.#known(entry);
    if (!session) return false;
    return session.isVoid(entry.id) || (session.deadFor ?? -1) >= lockDelayOf(entry);
  };

  /** For how many milliseconds the entry still counts after the death of its session; 0 if it is not known to be dead. */
  delayLeft(entry: Entry): number {
    const session = this.#known(entry);
    if (session?.deadFor === undefined || session.isVoid(entry.id)) return 0;
    // Rounded up, because a timer for a tiny rest would fire without moving a virtual clock.
    return Math.max(0, Math.ceil(lockDelayOf(entry) - session.deadFor));
  }

  silenceOf(entry: Entry): number | undefined {
    return this.#known(entry)?.silence;
  }

  follow(entry: Entry, lock: string, turn: number): () => void {
    return this.#sessionOf(entry, lock).follow(entry, turn);
  }

  /** See {@link WatchedSession.proveDead}; also waits for the entry's lock-delay. */
  async provenDeadNow(entry: Entry, lock: string, signal?: AbortSignal): Promise<boolean> {
    await this.#sessionOf(entry, lock).proveDead(entry, signal);
    const left = this.delayLeft(entry);
    if (left > 0) await pause(this.#parts.clock, left, signal);
    return this.isDead(entry);
  }

  async seemsAlive(entry: Entry, signal?: AbortSignal): Promise<boolean> {
    const isAlive = await this.#sessionOf(entry).seemsAlive(entry, signal);
    return isAlive && !this.isDead(entry);
  }

  /**
   * Whether the process behind the entry is alive. Sends one GET if the session was renewed within its ttl by the
   * API server's clock. Otherwise waits until the session is renewed, or proven dead.
   */
  async lives(entry: Entry, lock: string, signal: AbortSignal): Promise<boolean> {
    const session = this.#sessionOf(entry, lock);
    const isOver = (): boolean => signal.aborted || this.isDead(entry);
    let unfollow: (() => void) | undefined;
    let before: string | undefined;
    try {
      while (!isOver()) {
        const seemsAlive = await session.seemsAlive(entry, signal);
        const { lastSeen } = session;
        // A renewal that was seen counts, whatever the clocks of the API servers say.
        const isRenewed = before !== undefined && lastSeen !== before && lastSeen !== 'missing';
        if (!isOver() && (seemsAlive || isRenewed)) return true;
        if (lastSeen !== 'missing') before ??= lastSeen;
        unfollow ??= session.follow(entry, 0);
        if (!isOver()) await pause(this.#parts.clock, LOOK_AGAIN_MS, signal);
      }
      return false;
    } finally {
      unfollow?.();
    }
  }

  /** Asks the owner of the entry whether it knows it. The owner answers with its next renewal. */
  async challenge({ id, session, sessionUid: uid }: Entry): Promise<void> {
    const annotations = { [CHALLENGE_ANNOTATION]: id };
    await this.#api.patch(session, { metadata: { uid, annotations } }, { fieldManager: ASKER });
  }

  /** Calls `listener` whenever another entry turns out to be dead. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    for (const session of this.#sessions.values()) session.stop();
    for (const cancel of this.#burials) cancel();
  }

  /** What is known of the entry's session. Forgets an old death: the session is then observed again. */
  #known(entry: Entry): WatchedSession | undefined {
    const key = keyOf(entry);
    const session = this.#sessions.get(key);
    const countedFor = (session?.deadFor ?? 0) - lockDelayOf(entry);
    if (!session || session.isFollowed || countedFor < FORGOTTEN_AFTER_MS) return session;
    this.#sessions.delete(key);
    return undefined;
  }

  #sessionOf(entry: Entry, lock?: string): WatchedSession {
    const key = keyOf(entry);
    const session = this.#known(entry) ?? this.#observe(entry);
    if (lock !== undefined) session.lock = lock;
    // The map keeps the order of use: the session that was used longest ago comes first.
    this.#sessions.delete(key);
    this.#sessions.set(key, session);
    this.#forget();
    return session;
  }

  #observe(entry: Entry): WatchedSession {
    const changed = (): void =>
      inBackground(this.#parts.clock, () => {
        for (const listener of [...this.#listeners]) listener();
      });
    const revoked = (lease: Lease, keepFor: number): void => this.#buryLater(lease, keepFor);
    return new WatchedSession(this.#api, this.#parts, entry, changed, revoked);
  }

  #buryLater(lease: Lease, delay: number): void {
    const cancel = this.#parts.clock.schedule(delay, () => {
      this.#burials.delete(cancel);
      void this.#api.remove(lease);
    });
    this.#burials.add(cancel);
  }

  #forget(): void {
    if (this.#sessions.size <= MOST_REMEMBERED) return;
    for (const [key, session] of this.#sessions) {
      if (session.isFollowed) continue;
      this.#sessions.delete(key);
      return;
    }
  }
}

function keyOf(entry: Entry): string {
  return `${entry.session} ${entry.sessionUid}`;
}
