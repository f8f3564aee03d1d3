import type { Entry } from '../protocol/entry.ts';
import type { Deaths } from './deaths.ts';

/** The sessions that one waiter, member or party has to follow, so that the death of their processes is noticed. */
export class FollowedSessions {
  readonly #deaths: Deaths;
  readonly #lock: string;
  readonly #unsubscribe: () => void;
  readonly #unfollow = new Map<string, () => void>();

  /** @param changed - called whenever an entry turns out to be dead, also one that is not followed */
  constructor(deaths: Deaths, lock: string, changed: () => void) {
    this.#deaths = deaths;
    this.#lock = lock;
    this.#unsubscribe = deaths.subscribe(changed);
  }

  /**
   * Follows the sessions of these entries from now on, and no others.
   *
   * @param turn - when this one revokes a dead session, compared with others that follow it; by default the place of
   * the entry among `entries`
   */
  follow(entries: readonly Entry[], turn?: number): void {
    this.keep(entries);
    for (const [place, entry] of entries.entries()) {
      if (this.#unfollow.has(entry.id)) continue;
      this.#unfollow.set(entry.id, this.#deaths.follow(entry, this.#lock, turn ?? place));
    }
  }

  /** Goes on with those that are among these entries, and begins to follow no others. */
  keep(entries: readonly Entry[]): void {
    const ids = new Set(entries.map(({ id }) => id));
    for (const [id, unfollow] of this.#unfollow) {
      if (ids.has(id)) continue;
      unfollow();
      this.#unfollow.delete(id);
    }
  }

  stop(): void {
    this.#unsubscribe();
    this.keep([]);
  }
}
