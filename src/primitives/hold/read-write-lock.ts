import { invalid } from '../../util/errors.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import type { Held } from './held.ts';
import { Hold } from './hold.ts';
import type { Lock } from './lock.ts';

/**
 * A lock that one process can hold for writing, or many at the same time for reading. Create it with
 * {@link Leasehold.readWriteLock}.
 *
 * Processes take turns, so writers do not starve. All waiting readers of one process get the lock together, so a reader
 * can overtake a writer once. In the first second of its read lock, a process also admits further readers without
 * checking the queue. See `docs/guides/locks.md#order`.
 *
 * A reader cannot become a writer: acquiring `write` inside `read.run()` fails with `DEADLOCK`, and so does acquiring
 * `read` inside `write.run()`. After `read.acquire()`, a `write` waits for that read lock, so release it first.
 */
export class ReadWriteLock {
  readonly name: string;
  /** For readers: up to about 1,000 processes at a time, with any number of readers each. */
  readonly read: Lock;
  /** For one writer at a time. It is the same lock as `lock(name)`. */
  readonly write: Lock;
  readonly #server: string | undefined;

  /**
   * @internal
   * @param server - the lock server that manages the lock; undefined if the lock is a Lease
   */
  constructor(name: string, read: Lock, write: Lock, server?: string) {
    this.name = name;
    this.read = read;
    this.write = write;
    this.#server = server;
  }

  /** Returns the holders and waiters, each with its `mode`: see {@link Lock.status}. */
  async status(options: StatusOptions = {}): Promise<Status> {
    // Pass on only the signal, or the read lock would repeat a warning about the options.
    const { signal } = options;
    return this.read.status(signal ? { signal } : {});
  }

  /**
   * Downgrades a held write lock to a read lock. No other writer can take the lock in between. Stop writing before the
   * call, because `held` becomes invalid at once. Release the returned read lock when you are done. Sends one PUT.
   *
   * Inside `write.run()`, the signal and the result of `run()` then follow the read lock, which is released if `run()`
   * rejects. Reentrant calls that still use the write lock lose it. To move the limit of `atMost`, call `extend` on the
   * read lock.
   *
   * @example
   * ```ts
   * const catalogue = leasehold.readWriteLock('catalogue');
   * const writing = await catalogue.write.acquire();
   * await writeReport(writing);
   * await using reading = await catalogue.downgrade(writing);
   * await readReport(reading);
   * ```
   * @param held - the result of `write.acquire()` on this lock
   * @throws LeaseholdError `INVALID_ARGUMENT`; `LOST` if the lock is not held; `FORBIDDEN`, `FOREIGN_LEASE` or
   * `API_ERROR`, which also release the lock
   */
  async downgrade(held: Held): Promise<Held> {
    if (held instanceof Hold && held.name === this.name && held.server === this.#server) {
      return held.downgrade();
    }
    throw invalid(
      `the argument of downgrade() does not belong to lock ${this.name}: pass the result of its write.acquire()`,
    );
  }
}
