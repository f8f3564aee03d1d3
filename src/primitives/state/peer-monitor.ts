import { parseEntry, type Entry } from '../../protocol/entry.ts';
import type { DeathDetector } from '../../session/death-detector.ts';
import { FollowedSessions } from '../../session/followed-sessions.ts';
import type { Session } from '../../session/session.ts';
import type { BarrierContext } from './arrival.ts';

/** Sessions are watched only after this delay, because most barriers pass sooner. */
const OBSERVE_AFTER_MS = 1_000;
/**
 * Each party watches the next two in a ring. So every dead party has a living one that watches it,
 * and the cost does not grow with the number of parties.
 */
const WATCHED_PEERS = 2;

/** Watches the sessions of other parties while this party waits, to detect their death. */
export class PeerMonitor {
  readonly #deaths: DeathDetector;
  readonly #id: string;
  readonly #session: Session;
  readonly #onDeath: (id: string) => void;
  readonly #cancelTimer: () => void;
  readonly #followed: FollowedSessions;
  readonly #reported = new Set<string>();
  #others: readonly Entry[] = [];
  #isWatching = false;

  constructor(
    { deaths, deps }: BarrierContext,
    barrier: string,
    own: { readonly id: string; readonly session: Session },
    onDeath: (id: string) => void,
  ) {
    this.#deaths = deaths;
    this.#id = own.id;
    this.#session = own.session;
    this.#onDeath = onDeath;
    this.#followed = new FollowedSessions(deaths, barrier, () => this.#reportDeaths());
    this.#cancelTimer = deps.clock.schedule(
      Math.min(OBSERVE_AFTER_MS, own.session.ttl * 100),
      () => {
        this.#isWatching = true;
        this.#followed.follow(this.#next());
      },
    );
  }

  update(arrived: ReadonlyMap<string, string>): void {
    const others = [...arrived].flatMap(([id, text]) => parseEntry(id, text) ?? []);
    // Skip the parties of this process, which cannot die without it.
    this.#others = others.filter(({ session }) => session !== this.#session.name);
    this.#reportDeaths();
    if (this.#isWatching) this.#followed.follow(this.#next());
  }

  stop(): void {
    this.#cancelTimer();
    this.#followed.stop();
  }

  #reportDeaths(): void {
    for (const entry of this.#others) {
      if (this.#reported.has(entry.id) || !this.#deaths.isDead(entry)) continue;
      this.#reported.add(entry.id);
      this.#onDeath(entry.id);
    }
  }

  /** The next parties in the ring, one for each process. */
  #next(): Entry[] {
    const sorted = [...this.#others].sort((a, b) => (a.id < b.id ? -1 : 1));
    const at = sorted.findIndex(({ id }) => id > this.#id);
    const ring = at < 0 ? sorted : [...sorted.slice(at), ...sorted.slice(0, at)];
    const bySession = new Map<string, Entry>();
    for (const entry of ring) {
      if (!bySession.has(entry.session)) bySession.set(entry.session, entry);
    }
    return [...bySession.values()].slice(0, WATCHED_PEERS);
  }
}

/**
 * Finds a party that has arrived and died. Sends one GET for each party of another process. If a
 * session was not renewed within its TTL, it waits for a renewal or for the proof of its death.
 *
 * @param arrived - entry text by attempt id
 * @returns the attempt id of a dead party, if any; meaningless after `signal` has aborted
 */
export async function findDead(
  { deaths, sessions }: BarrierContext,
  barrier: string,
  arrived: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<string | undefined> {
  const found = await Promise.all(
    [...arrived].map(async ([id, text]) => {
      const entry = parseEntry(id, text);
      // An entry that was edited and cannot be parsed cannot be checked.
      if (!entry) return undefined;
      const lives = sessions.ownerOf(entry)
        ? sessions.isCurrentEntry(entry)
        : await deaths.isAlive(entry, barrier, signal);
      return lives ? undefined : id;
    }),
  );
  return found.find((id) => id !== undefined);
}
