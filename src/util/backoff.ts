import type { Random } from './clock.ts';

/** Exponential backoff: the delay starts at `initialMs`, and doubles with each retry up to `maxMs`. */
export interface BackoffPolicy {
  readonly initialMs: number;
  readonly maxMs: number;
  /** The range of the random factor of each delay. The default is 0.5 to 1.5. */
  readonly jitter?: readonly [min: number, max: number];
}

/** Returns the delay without jitter after this many earlier retries, for callers that count their retries. */
export function backoffDelay({ initialMs, maxMs }: BackoffPolicy, retries: number): number {
  return Math.min(maxMs, initialMs * 2 ** retries);
}

/** The backoff of one retry loop. */
export class ExponentialBackoff {
  readonly #policy: BackoffPolicy;
  readonly #random: Random | undefined;
  #delayMs: number;

  /** @param random - the source of the jitter; without it, delays are exact */
  constructor(policy: BackoffPolicy, random?: Random) {
    this.#policy = policy;
    this.#random = random;
    this.#delayMs = policy.initialMs;
  }

  /**
   * Returns the next delay, in milliseconds.
   *
   * @param maxMs - replaces the limit of the policy for this delay
   */
  next(maxMs = this.#policy.maxMs): number {
    const delayMs = Math.min(maxMs, this.#delayMs);
    this.#delayMs = 2 * delayMs;
    if (!this.#random) return delayMs;
    const [min, max] = this.#policy.jitter ?? [0.5, 1.5];
    return delayMs * (min + (max - min) * this.#random());
  }

  reset(): void {
    this.#delayMs = this.#policy.initialMs;
  }
}
