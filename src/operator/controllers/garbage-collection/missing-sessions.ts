import { isMissing } from '../../../kube/outcome.ts';
import { lockDelayOf } from '../../../protocol/lock-delay.ts';
import type { Context } from '../../context.ts';
import { sessionKey, sessionOf, type IndexedLock, type SessionRef } from '../../cache/lock-store.ts';

const REMEMBERED_MS = 86_400_000;

interface KnownSessions {
  /** Whether the session is in a list that was read after the entries. */
  readonly isListed: (session: SessionRef) => boolean;
  /** The longest known TTL of the session: milliseconds. */
  readonly ttlOf: (session: SessionRef) => number;
}

/**
 * Drops entries whose session does not exist. That a list of sessions lacks it proves nothing, as
 * anybody can remove labels, and its owner may have renewed it until it was deleted. So a GET must
 * find it missing, and another GET must confirm that after a full TTL.
 */
export class MissingSessions {
  readonly #parts: Pick<Context, 'apiOf' | 'clock' | 'settler'>;
  /** By entry: when a GET first found its session missing. */
  readonly #since = new Map<string, number>();

  constructor(parts: Pick<Context, 'apiOf' | 'clock' | 'settler'>) {
    this.#parts = parts;
  }

  /** Sends a GET for each session that is not listed, and a read and a write for each lock to settle. */
  async drop(locks: readonly IndexedLock[], known: KnownSessions): Promise<void> {
    const before = this.#parts.clock.now() - REMEMBERED_MS;
    for (const [key, since] of this.#since) if (since < before) this.#since.delete(key);
    const reads = new Map<string, Promise<boolean | undefined>>();
    for (const lock of locks) {
      const due: string[] = [];
      for (const entry of [...lock.holders, ...lock.queue]) {
        const { id, ttl } = entry;
        const key = `${lock.namespace}/${lock.name}/${id}`;
        const ref = sessionOf(lock, entry);
        // An entry of a newer version may name its session in another way.
        const isNamed = ref.name !== '' && ref.uid !== '';
        if (!isNamed || known.isListed(ref)) {
          this.#since.delete(key);
          continue;
        }
        const read = reads.get(sessionKey(ref)) ?? this.#isMissing(ref);
        reads.set(sessionKey(ref), read);
        const missingMs = this.#missingMs(key, await read);
        const counts = Math.max(ttl * 1_000, known.ttlOf(ref)) + lockDelayOf(entry);
        if (missingMs > counts) due.push(id);
      }
      if (due.length === 0) continue;
      // If the lock could not be settled, the next sweep tries again.
      if (!(await this.#parts.settler.drop(lock, due))) continue;
      for (const id of due) this.#since.delete(`${lock.namespace}/${lock.name}/${id}`);
    }
  }

  /** For how long the session is known to be missing: milliseconds. */
  #missingMs(key: string, isMissing: boolean | undefined): number {
    if (isMissing === false) this.#since.delete(key);
    if (isMissing !== true) return 0;
    const now = this.#parts.clock.now();
    const since = this.#since.get(key) ?? now;
    this.#since.set(key, since);
    return now - since;
  }

  /** Undefined if the API server did not answer. */
  async #isMissing({ namespace, name, uid }: SessionRef): Promise<boolean | undefined> {
    const read = await this.#parts.apiOf(namespace).get(name);
    if (isMissing(read)) return true;
    return read.kind === 'done' ? read.body.metadata.uid !== uid : undefined;
  }
}
