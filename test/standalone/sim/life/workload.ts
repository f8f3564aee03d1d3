import { isLeaseholdError } from '../../../../src/util/errors.ts';
import type { Held } from '../../../../src/primitives/hold/held.ts';
import type { AcquireOptions } from '../../../../src/primitives/hold/options.ts';
import type { Dice } from '../world/dice.ts';
import type { Actor } from './work.ts';

/** The randomized pattern in which workers use locks. */
export interface Workload {
  readonly locks: readonly string[];
  /** The maximum time between two acquisitions, and the maximum hold time, in ms. */
  readonly think: number;
  readonly hold: number;
  /**
   * The probabilities of three ways to acquire a lock: `tryAcquire`, waiting with a timeout, and waiting until
   * canceled. All other acquisitions wait without a limit.
   */
  readonly tries: number;
  readonly timeouts: number;
  readonly cancels: number;
}

export function randomWorkload(
  dice: Dice,
  locks: readonly string[],
  thinks: readonly number[],
  holds: readonly number[],
): Workload {
  return {
    locks,
    think: dice.pick(thinks) ?? 0,
    hold: dice.pick(holds) ?? 0,
    tries: dice.random() * 0.3,
    timeouts: dice.random() * 0.3,
    cancels: dice.random() * 0.3,
  };
}

const EXPECTED = [
  'ABORTED',
  'TIMEOUT',
  'API_UNREACHABLE',
  'API_ERROR',
  'SERVER_UNREACHABLE',
  'CLOSED',
  'LOST',
  'EXPIRED',
] as const;

/** Ignores the errors that are expected under injected faults, and rethrows all others. */
export function tolerate(error: unknown): void {
  if (!EXPECTED.some((code) => isLeaseholdError(error, code))) throw error;
}

/**
 * Acquires a lock in one of four ways, chosen at random: `tryAcquire`, with a timeout, with a cancellation, or without
 * a limit.
 */
export function acquireRandomly(
  { process, dice }: Actor,
  { tries, timeouts, cancels, hold }: Workload,
  isLimited: boolean,
  lock: {
    readonly tryAcquire: (options: { atMost?: number }) => Promise<Held | undefined>;
    readonly acquire: (options: AcquireOptions) => Promise<Held | undefined>;
  },
): Promise<Held | undefined> {
  const limit = isLimited ? { atMost: 1 + dice.random() * hold } : {};
  const how = dice.random();
  if (how < tries) return lock.tryAcquire(limit);
  if (how < tries + timeouts) {
    return lock.acquire({ ...limit, timeout: dice.random() ** 2 * 10_000 });
  }
  if (how < tries + timeouts + cancels) {
    const stop = new AbortController();
    const cancel = process.host.schedule(dice.mostlyShort(5_000), () => stop.abort());
    return lock.acquire({ ...limit, signal: stop.signal }).finally(cancel);
  }
  return lock.acquire(limit);
}

export interface Permits {
  readonly weight: number;
  readonly of: number;
}

/** Chooses how many of up to `max` permits a call takes. A third of the calls state a lower limit, as in a rollout. */
export function randomPermits(dice: Dice, max: number): Permits {
  const roll = dice.below(3 * max);
  const weight = 1 + Math.floor(roll / 3);
  return { weight, of: roll % 3 === 0 ? Math.max(weight, max - 1) : max };
}
