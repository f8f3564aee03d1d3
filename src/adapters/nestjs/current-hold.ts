import { AsyncLocalStorage } from 'node:async_hooks';
import { LeaseholdError } from '../../index.ts';

/** What a decorated method runs under: a lock, a leadership or the run of a job. */
export interface Hold {
  /** The name of the lock, election or job. */
  readonly name: string;
  /** The fencing token. Send it with each write, and have the receiver reject lower tokens. */
  readonly fence: bigint;
  /** Whether it is still held, by this process's clock. */
  readonly valid: boolean;
  /** Aborts when the method has to stop. */
  readonly signal: AbortSignal;
}

const current = new AsyncLocalStorage<Hold>();

/** Runs `work`, in which {@link currentHold} returns this hold. */
export function runWithHold<T>(hold: Hold, work: () => T): T {
  return current.run(hold, work);
}

/**
 * Returns the hold that `@Locked`, `@LeaderOnly` or `@Scheduled` acquired for the current method. If calls are nested,
 * it returns the innermost hold.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT` outside of such a method
 */
export function currentHold(): Hold {
  const hold = current.getStore();
  if (hold) return hold;
  throw new LeaseholdError(
    'INVALID_ARGUMENT',
    'currentHold() works only inside of a method with @Locked, @LeaderOnly or @Scheduled',
  );
}
