import type { ExecutionStats } from './errors.ts';
import type { HeldResources } from './held-resources.ts';
import type { ExecutionResult, Redlock } from './redlock.ts';
import type { Settings } from './settings.ts';

/** Maps each acquired `Lock` to its state. A `Lock` that the application created with `new` is not in this map. */
export const resourcesByLock = new WeakMap<Lock, HeldResources>();

/** A lock on one or more resources that this process holds. {@link Redlock.acquire} creates it. */
export class Lock {
  readonly redlock: Redlock;
  readonly resources: string[];
  /** A random string. It stays the same when the lock is extended. */
  readonly value: string;
  readonly attempts: readonly Promise<ExecutionStats>[];
  readonly settings: Settings | undefined;
  #expiration: number;

  constructor(
    redlock: Redlock,
    resources: string[],
    value: string,
    attempts: readonly Promise<ExecutionStats>[],
    expiration: number,
    settings?: Settings,
  ) {
    this.redlock = redlock;
    this.resources = resources;
    this.value = value;
    this.attempts = attempts;
    this.#expiration = expiration;
    this.settings = settings;
  }

  /**
   * The time until which the lock is guaranteed to be exclusive, in milliseconds since the epoch, or 0 if the lock is
   * lost or after `quit()`. The value is at most 80 % of the session's TTL in the future. Each session renewal moves it
   * forward, up to the end of the requested duration, so read it again after each step.
   */
  get expiration(): number {
    return Math.min(this.#expiration, resourcesByLock.get(this)?.safeUntil ?? 0);
  }

  set expiration(value: number) {
    this.#expiration = value;
  }

  /** See {@link Redlock.release}. */
  async release(): Promise<ExecutionResult> {
    return this.redlock.release(this);
  }

  /** See {@link Redlock.extend}. */
  async extend(duration: number): Promise<Lock> {
    return this.redlock.extend(this, duration, this.settings);
  }
}
