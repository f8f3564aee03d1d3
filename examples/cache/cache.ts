import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import type { Leasehold } from 'leasehold';

export interface CacheTimes {
  /** How long a new entry is served without a refresh, in milliseconds. */
  readonly fresh: number;
  /** How much longer the entry is served while one process refreshes it, in milliseconds. */
  readonly stale: number;
}

/** Delay before the next refresh attempt, if another process holds the lock or the refresh failed. */
const RETRY_DELAY_MS = 1_000;

/**
 * Stores a value unless a later lock holder has stored one. Without this check, a process that was frozen could
 * overwrite a newer value. Fencing tokens are compared as text, because they are too large for Lua's numbers.
 */
const WRITE = `
  local fence, last = ARGV[2], redis.call('HGET', KEYS[1], 'fence') or ''
  if #last > #fence or (#last == #fence and last > fence) then return 0 end
  redis.call('HSET', KEYS[1], 'value', ARGV[1], 'fence', fence)
  return redis.call('PEXPIRE', KEYS[1], ARGV[3])`;

interface Entry {
  readonly value: string;
  readonly isFresh: boolean;
}

/** A cache in Redis. Each entry is computed by only one process in the cluster at a time. */
export class Cache {
  readonly #redis: Redis;
  readonly #leasehold: Leasehold;
  readonly #times: CacheTimes;
  /** The computations in progress in this process, at most one per entry name. */
  readonly #first = new Map<string, Promise<string>>();
  readonly #refreshes = new Map<string, Promise<void>>();

  constructor(redis: Redis, leasehold: Leasehold, times: CacheTimes) {
    this.#redis = redis;
    this.#leasehold = leasehold;
    this.#times = times;
  }

  /**
   * Returns the cached value immediately. A stale entry is returned too, and refreshed in the background. Waits only if
   * there is no entry.
   *
   * @param make - computes the value; should stop when the signal aborts
   */
  async get(name: string, make: (signal: AbortSignal) => Promise<string>): Promise<string> {
    const entry = await this.#read(name);
    if (!entry) return once(this.#first, name, () => this.#makeFirst(name, make));
    if (!entry.isFresh) void once(this.#refreshes, name, () => this.#refresh(name, make));
    return entry.value;
  }

  /** The first lock holder computes the value. Later holders find the value in the cache. */
  async #makeFirst(name: string, make: (signal: AbortSignal) => Promise<string>): Promise<string> {
    return this.#leasehold.lock(`cache/${name}`).run(async ({ signal, fence }) => {
      const entry = await this.#read(name);
      if (entry) return entry.value;
      const value = await make(signal);
      await this.#write(name, value, fence);
      return value;
    });
  }

  /** Recomputes a stale entry, unless another process is already doing so. */
  async #refresh(name: string, make: (signal: AbortSignal) => Promise<string>): Promise<void> {
    try {
      const result = await this.#leasehold.lock(`cache/${name}`).tryRun(async (held) => {
        // Another process may have refreshed the entry before we acquired the lock.
        const entry = await this.#read(name);
        if (entry?.isFresh) return;
        const value = await make(held.signal);
        const isWritten = await this.#write(name, value, held.fence);
        if (!isWritten) console.log(`${name}: a newer value is already cached`);
      });
      if (!result) await pause(RETRY_DELAY_MS, undefined, { ref: false });
    } catch (error) {
      console.error(`${name} could not be refreshed:`, error);
      await pause(RETRY_DELAY_MS, undefined, { ref: false });
    }
  }

  /** Derives the entry's age from its TTL in Redis, so clock skew does not matter. */
  async #read(name: string): Promise<Entry | undefined> {
    const [value, left] = await Promise.all([
      this.#redis.hget(name, 'value'),
      this.#redis.pttl(name),
    ]);
    return value === null ? undefined : { value, isFresh: left > this.#times.stale };
  }

  async #write(name: string, value: string, fence: bigint): Promise<boolean> {
    const { fresh, stale } = this.#times;
    const written = await this.#redis.eval(WRITE, 1, name, value, String(fence), fresh + stale);
    return written === 1;
  }
}

/** Deduplicates calls: concurrent callers with the same name share one result. */
function once<T>(
  inFlight: Map<string, Promise<T>>,
  name: string,
  begin: () => Promise<T>,
): Promise<T> {
  let result = inFlight.get(name);
  if (!result) {
    result = begin().finally(() => inFlight.delete(name));
    inFlight.set(name, result);
  }
  return result;
}
