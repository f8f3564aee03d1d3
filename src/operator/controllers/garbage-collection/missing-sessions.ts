import { isMissing } from '../../../kube/outcome.ts';
import { lockDelayOf } from '../../../protocol/lock-delay.ts';
import { sessionKey, sessionOf, type CachedLock, type SessionRef } from '../../cache/lock-store.ts';
import type { Context } from '../../context.ts';

const REMEMBERED_MS = 86_400_000;

interface KnownSessions {
  /** Whether the session is in a LIST that was sent after the lock entries were read. */
  readonly isListed: (session: SessionRef) => boolean;
  /** The longest known TTL of the session, in milliseconds. */
  readonly ttlOf: (session: SessionRef) => number;
}

/**
 * Removes lock entries whose session does not exist. Absence from a LIST proves nothing: any client can remove the
 * session's labels, and its owner may have renewed it right up to its deletion. So one GET must find the session
 * missing, and another must confirm that after a full TTL.
 */
export class MissingSessions {
  readonly #context: Pick<Context, 'apiOf' | 'clock' | 'settler'>;
  /** For each entry, when a GET first found its session missing. */
  readonly #since = new Map<string, number>();

  constructor(context: Pick<Context, 'apiOf' | 'clock' | 'settler'>) {
    this.#context = context;
  }

  /** Sends a GET for each session that is not listed, and a read and a write for each lock to settle. */
  async drop(locks: readonly CachedLock[], known: KnownSessions): Promise<void> {
    const before = this.#context.clock.now() - REMEMBERED_MS;
    for (const [key, since] of this.#since) if (since < before) this.#since.delete(key);
    const reads = new Map<string, Promise<boolean | undefined>>();
    for (const lock of locks) {
      const due: string[] = [];
      for (const entry of [...lock.holders, ...lock.queue]) {
        const { id, ttl } = entry;
        const key = `${lock.namespace}/${lock.name}/${id}`;
        const ref = sessionOf(lock, entry);
        // An entry of a newer format version may refer to its session differently.
        const isNamed = ref.name !== '' && ref.uid !== '';
        if (!isNamed || known.isListed(ref)) {
          this.#since.delete(key);
          continue;
        }
        const read = reads.get(sessionKey(ref)) ?? this.#isMissing(ref);
        reads.set(sessionKey(ref), read);
        const missingMs = this.#missingMs(key, await read);
        const graceMs = Math.max(ttl * 1_000, known.ttlOf(ref)) + lockDelayOf(entry);
        if (missingMs > graceMs) due.push(id);
      }
      if (due.length === 0) continue;
      // If the lock could not be settled, the next sweep tries again.
      if (!(await this.#context.settler.drop(lock, due))) continue;
      for (const id of due) this.#since.delete(`${lock.namespace}/${lock.name}/${id}`);
    }
  }

  /** Returns how long the session has been known to be missing, in milliseconds. */
  #missingMs(key: string, isMissing: boolean | undefined): number {
    if (isMissing === false) this.#since.delete(key);
    if (isMissing !== true) return 0;
    const now = this.#context.clock.now();
    const since = this.#since.get(key) ?? now;
    this.#since.set(key, since);
    return now - since;
  }

  /** Returns undefined if the request failed. */
  async #isMissing({ namespace, name, uid }: SessionRef): Promise<boolean | undefined> {
    const read = await this.#context.apiOf(namespace).get(name);
    if (isMissing(read)) return true;
    return read.kind === 'done' ? read.body.metadata.uid !== uid : undefined;
  }
}
