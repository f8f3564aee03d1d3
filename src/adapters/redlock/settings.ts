import { MAX_TIMER_MS } from '../../util/duration.ts';

/** The settings of redlock. Each call can override them. */
export interface Settings {
  /** The fraction of the duration that is subtracted from `lock.expiration`. 0.01 by default. */
  readonly driftFactor?: number;
  /** 10 by default. 0 tries once, -1 waits without limit. See `docs/redlock.md`. */
  readonly retryCount?: number;
  /** Milliseconds, 200 by default. */
  readonly retryDelay?: number;
  /** Milliseconds, 100 by default. */
  readonly retryJitter?: number;
  /** Has no effect: the lock of `using` is held until the routine ends. */
  readonly automaticExtensionThreshold?: number;
  /** Has no effect: there is no Redis. */
  readonly db?: number;
}

const DEFAULTS: Required<Settings> = {
  driftFactor: 0.01,
  retryCount: 10,
  retryDelay: 200,
  retryJitter: 100,
  automaticExtensionThreshold: 500,
  db: 0,
};

/** Even a free lock takes several requests to acquire, so a shorter timeout could expire first. */
const MIN_WAIT_MS = 1_000;

/** Merges the settings of a call with the defaults. */
export function mergeSettings(
  overrides: Settings | undefined,
  defaults: Required<Settings> = DEFAULTS,
): Required<Settings> {
  const given = Object.entries(overrides ?? {}).filter(([, value]) => typeof value === 'number');
  return { ...defaults, ...Object.fromEntries(given) };
}

/**
 * Returns how many milliseconds a caller waits in the queue: the longest time for which redlock would retry. 0 means a
 * single attempt, and `Infinity` no limit.
 */
export function maxWaitMs({ retryCount, retryDelay, retryJitter }: Required<Settings>): number {
  if (retryCount === -1 || retryCount === Infinity) return Infinity;
  if (retryCount <= 0) return 0;
  const wait = Math.max(MIN_WAIT_MS, retryCount * (retryDelay + retryJitter));
  return wait > MAX_TIMER_MS ? Infinity : wait;
}
