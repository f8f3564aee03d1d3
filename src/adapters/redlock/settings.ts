import { MAX_TIMER_MS } from '../../util/duration.ts';

/** The settings of redlock. Each call can override them. */
export interface Settings {
  /** The fraction of the duration that is subtracted from `lock.expiration`. 0.01 by default. */
  readonly driftFactor?: number | undefined;
  /** How often redlock would retry; 10 by default. 0 tries once, and -1 waits without limit. See `docs/guides/migrate.md#redlocks-api`. */
  readonly retryCount?: number | undefined;
  /** Redlock's delay between retries in milliseconds; 200 by default. The adapter uses it to compute the timeout. */
  readonly retryDelay?: number | undefined;
  /**
   * Redlock's maximum random extra delay in milliseconds; 100 by default. The adapter uses it to compute the timeout.
   */
  readonly retryJitter?: number | undefined;
  /** Has no effect, because `using()` holds its lock until the routine ends. */
  readonly automaticExtensionThreshold?: number | undefined;
  /** Has no effect: there is no Redis. */
  readonly db?: number | undefined;
}

/** Settings with their defaults filled in. */
export type AllSettings = Readonly<Record<keyof Settings, number>>;

const DEFAULTS: AllSettings = {
  driftFactor: 0.01,
  retryCount: 10,
  retryDelay: 200,
  retryJitter: 100,
  automaticExtensionThreshold: 500,
  db: 0,
};

/**
 * The minimum timeout for an acquisition. Even a free lock needs several API requests, so a shorter timeout could
 * expire before they finish.
 */
const MIN_WAIT_MS = 1_000;

/** Merges the settings of a call with the defaults. */
export function mergeSettings(overrides: Settings | undefined, defaults = DEFAULTS): AllSettings {
  const given = Object.entries(overrides ?? {}).filter(([, value]) => typeof value === 'number');
  return { ...defaults, ...Object.fromEntries(given) };
}

/**
 * Returns the timeout for an acquisition, in milliseconds. The timeout equals the longest time that redlock would spend
 * on retries. 0 means a single attempt, and `Infinity` means no limit.
 */
export function maxWaitMs({ retryCount, retryDelay, retryJitter }: AllSettings): number {
  if (retryCount === -1 || retryCount === Infinity) return Infinity;
  if (retryCount <= 0) return 0;
  const wait = Math.max(MIN_WAIT_MS, retryCount * (retryDelay + retryJitter));
  return wait > MAX_TIMER_MS ? Infinity : wait;
}
