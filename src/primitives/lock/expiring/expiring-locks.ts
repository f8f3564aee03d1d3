import { EXPIRING_FIELD } from '../../../protocol/expiry.ts';
import { HoldAll, type HeldAll } from '../../hold/held-all.ts';
import { Hold } from '../../hold/held.ts';
import type { LockAll } from '../../hold/lock-all.ts';
import type { ExclusiveSpec, LockContext } from '../context.ts';
import { HolderEntry } from '../holder-entry.ts';
import { ExpiringEntry, serverNow } from './expiring-entry.ts';
import { OverdueHolders } from './overdue-holders.ts';

type LockAllFactory = (names: readonly string[], spec: ExclusiveSpec) => LockAll;

/**
 * Locks whose entries state when they end; see `protocol/expiry.ts`. This is the redlock adapter's only way to the
 * internals of locks, which do not know of the adapter.
 */
export class ExpiringLocks {
  readonly overdueHolders: OverdueHolders;
  readonly #context: LockContext;
  readonly #lockAll: LockAllFactory;
  readonly #entries = new WeakMap<HolderEntry, ExpiringEntry>();

  /** @param closing - aborts when the client begins to close */
  constructor(context: LockContext, closing: AbortSignal, lockAll: LockAllFactory) {
    this.overdueHolders = new OverdueHolders(context, closing);
    this.#context = context;
    this.#lockAll = lockAll;
  }

  /**
   * Returns the locks. Pass their first end as the `metadata` of a call.
   *
   * @param lockDelay - in seconds
   */
  lockAll(names: readonly string[], lockDelay?: number): LockAll {
    const spec = { lockDelay, more: EXPIRING_FIELD, callerWritesData: true, callerRecovers: true };
    return this.#lockAll(names, spec);
  }

  /** Estimates the time by the API server's clock, in milliseconds since the epoch. */
  serverNow(): number {
    return serverNow(this.#context);
  }

  entriesOf(held: HeldAll): ExpiringEntry[] {
    return holdsOf(held).map(({ entry }) => {
      if (!(entry instanceof HolderEntry)) throw new TypeError('the lock is not in a Lease');
      const expiring = this.#entries.get(entry) ?? new ExpiringEntry(this.#context, entry);
      this.#entries.set(entry, expiring);
      return expiring;
    });
  }

  /** Whether one of the locks was lost, as opposed to released. */
  isLost(held: HeldAll): boolean {
    return holdsOf(held).some(({ loss }) => loss !== undefined);
  }
}

function holdsOf(held: HeldAll): readonly Hold[] {
  const holds = held instanceof HoldAll ? held.holds : [];
  if (holds.length > 0 && holds.every((one) => one instanceof Hold)) return holds;
  throw new TypeError('the locks are not those of lockAll()');
}
