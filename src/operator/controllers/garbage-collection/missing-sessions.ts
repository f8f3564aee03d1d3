import { isMissing } from '../../../kube/outcome.ts';
import { lockDelayOf } from '../../../protocol/lock-delay.ts';
import { sessionKey, sessionOf, type CachedLock, type SessionRef } from '../../cache/lock-store.ts';
import type { Context } from '../../context.ts';

const REMEMBERED_MS = 86_400_000;

interface KnownSessions {
  /** Whether a LIST of sessions contains this session. The LIST must have been sent after the locks were read. */
  readonly isListed: (session: SessionRef) => boolean;
  /** The longest known TTL of the session, in milliseconds. */
  readonly ttlOf: (session: SessionRef) => number;
}

/**
 * Removes holders and waiters whose session Lease does not exist. A GET must confirm that the Lease is missing, because
 * a LIST also omits a session whose labels were removed. A second GET must confirm the absence a full TTL later,
 * because the session may have been renewed right before its deletion.
 */
export class MissingSessions {
  readonly #context: Pick<Context, 'apiOf' | 'clock' | 'settler'>;
  /** For each holder or waiter, when a GET first found its session missing. */
  readonly #since = new Map<string, number>();

  constructor(context: Pick<Context, 'apiOf' | 'clock' | 'settler'>) {
    this.#context = context;
  }

  /**
   * Checks the holders and waiters of these locks, and removes those whose session has been missing for a full TTL.
   * Sends one GET for each session that the LIST omitted. Sends one read and one write for each lock that changes.
   */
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
        // Skip entries without a session name and uid. A newer version of leasehold may refer to the session
        // differently.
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
      // A session that was proven dead may be deleted with its Pod before its lock delay has passed.
      if (due.length === 0 && !this.#context.settler.needsSettling(lock)) continue;
      // If the entries could not be removed from the lock, the next garbage collection tries again.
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

  /** Whether the session was deleted, or replaced by a Lease with another uid. Returns undefined if the GET failed. */
  async #isMissing({ namespace, name, uid }: SessionRef): Promise<boolean | undefined> {
    const read = await this.#context.apiOf(namespace).get(name);
    if (isMissing(read)) return true;
    return read.kind === 'done' ? read.body.metadata.uid !== uid : undefined;
  }
}
