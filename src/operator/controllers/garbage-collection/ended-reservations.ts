import { belongsTo } from '../../../session/revoke.ts';
import { unlessNotFound } from '../../../kube/status-error.ts';
import { recordIn } from '../../../protocol/record.ts';
import { sessionKey, type SessionRef } from '../../cache/lock-store.ts';
import type { Context } from '../../context.ts';

const MIN_READ_INTERVAL_MS = 60_000;

/**
 * Decides when the revoked session of a reservation may be deleted. The cache is not enough for that: a client up to
 * version 0.9.0 waits for ever if it still finds the entry, but no longer the session.
 */
export class EndedReservations {
  readonly #context: Pick<Context, 'apiOf' | 'clock'>;
  /** When a read first showed no entry of the session. */
  readonly #unusedSince = new Map<string, number>();

  constructor(context: Pick<Context, 'apiOf' | 'clock'>) {
    this.#context = context;
  }

  /**
   * Reads the lock. Returns true if neither this read nor one at least a minute earlier shows an entry of the session.
   *
   * @throws LeaseholdError if the read fails
   */
  async isUnused(session: SessionRef, lock: string): Promise<boolean> {
    const { apiOf, clock } = this.#context;
    const key = sessionKey(session);
    const sentAt = clock.now();
    const read = unlessNotFound(await apiOf(session.namespace).get(lock), `lock ${lock}`);
    const { holders = [], queue = [] } = recordIn(read?.body) ?? {};
    if ([...holders, ...queue].some(belongsTo(session))) {
      this.#unusedSince.delete(key);
      return false;
    }
    const since = this.#unusedSince.get(key) ?? clock.now();
    this.#unusedSince.set(key, since);
    return sentAt - since >= MIN_READ_INTERVAL_MS;
  }

  /** Forgets all sessions except those with these keys. */
  retain(keys: ReadonlySet<string>): void {
    for (const key of this.#unusedSince.keys()) if (!keys.has(key)) this.#unusedSince.delete(key);
  }
}
