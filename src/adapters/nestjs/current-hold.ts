import { AsyncLocalStorage } from 'node:async_hooks';
import { LeaseholdError } from '../../index.ts';

/** The lock, leadership or job run that protects the current call of a decorated method. */
export interface Hold {
  /** The name of the lock, election or job. */
  readonly name: string;
  /**
   * The fencing token. Send the token with each write to your storage. The storage must reject a token that is lower
   * than the highest token it has seen.
   */
  readonly fence: bigint;
  /** Whether this process still holds the lock, leadership or run, according to its own clock. */
  readonly valid: boolean;
  /** Aborts when the method has to stop. */
  readonly signal: AbortSignal;
}

const current = new AsyncLocalStorage<Hold>();

/** Runs `work` in an async context in which {@link currentHold} returns `hold`. */
export function runWithHold<T>(hold: Hold, work: () => T): T {
  return current.run(hold, work);
}

/**
 * Returns the lock, leadership or job run that protects the current method. The method must be decorated with
 * `@Locked`, `@LeaderOnly` or `@Scheduled`. In nested calls, the innermost decorated method counts.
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
