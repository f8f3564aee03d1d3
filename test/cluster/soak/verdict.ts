import type { Figure, Sample } from './sample.ts';

/** The trend of a metric during the run, and whether the metric stayed flat. */
export interface Verdict {
  readonly figure: Figure;
  /** The mean of the metric in the first, middle and last third of the run, excluding the warm-up. */
  readonly thirds: readonly [number, number, number];
  /** Growth from the end of the warm-up to the end of the run, by a least-squares fit. */
  readonly growth: number;
  readonly limit: number;
  readonly flat: boolean;
}

const MIB = 1024 * 1024;

/**
 * The fraction of the run that counts as warm-up. Samples from the warm-up are ignored, because code is still being
 * compiled, and caches and pools are still filling.
 */
const WARM_UP = 0.25;

/**
 * The growth that is tolerated as noise, for each metric. `part` is a fraction of the metric's initial value, and
 * `least` is an absolute amount. The larger of the two applies. For example, the heap limit detects a leak of 100 bytes
 * per operation after 20,000 operations.
 */
const LIMITS: Record<Figure, { readonly part: number; readonly least: number }> = {
  heap: { part: 0.05, least: MIB },
  external: { part: 0.1, least: MIB },
  // RSS gets a larger tolerance, because the allocator returns pages to the kernel at unpredictable times.
  rss: { part: 0.1, least: 8 * MIB },
  descriptors: { part: 0.1, least: 4 },
  handles: { part: 0, least: 2 },
  timers: { part: 0, least: 3 },
  listeners: { part: 0, least: 0.5 },
};

/**
 * Whether the operation rate was constant during the run. A falling rate could hide a leak, so the other results are
 * valid only at a constant rate.
 */
export interface LoadVerdict {
  /** Operations per second in the first, middle and last third of the run, excluding the warm-up. */
  readonly thirds: readonly [number, number, number];
  readonly even: boolean;
}

/** The load counts as constant if the operation rates in the three thirds of the run differ by at most this factor. */
const MAX_LOAD_RATIO = 1.2;

export function judgeLoad(samples: readonly Sample[], duration: number): LoadVerdict {
  const thirds = thirdsOf(counted(samples, duration).map(({ rate }) => rate));
  const least = Math.min(...thirds);
  return { thirds, even: least > 0 && Math.max(...thirds) <= MAX_LOAD_RATIO * least };
}

const FIGURES = Object.keys(LIMITS) as Figure[];

/** @param duration - the length of the whole run, in the unit of {@link Sample.at} */
export function judge(samples: readonly Sample[], duration: number): Verdict[] {
  return FIGURES.map((figure) => {
    const points = counted(samples, duration).map((sample) => ({
      x: sample.at,
      y: sample[figure],
    }));
    const thirds = thirdsOf(points.map(({ y }) => y));
    const span = (points.at(-1)?.x ?? 0) - (points[0]?.x ?? 0);
    const growth = slope(points) * span;
    const { part, least } = LIMITS[figure];
    const limit = Math.max(thirds[0] * part, least);
    // Report a leak only if two checks both show growth: the fitted line, and the means of the first and the last third
    // of the run. The line alone is not enough, because a single outlier at either end can tilt it.
    const flat = points.length >= 3 && (growth <= limit || thirds[2] - thirds[0] <= limit / 2);
    return { figure, thirds, growth, limit, flat };
  });
}

function counted(samples: readonly Sample[], duration: number): Sample[] {
  return samples.filter(({ at }) => at >= duration * WARM_UP);
}

function thirdsOf(values: readonly number[]): [number, number, number] {
  const third = Math.max(1, Math.floor(values.length / 3));
  return [
    mean(values.slice(0, third)),
    mean(values.slice(third, values.length - third)),
    mean(values.slice(-third)),
  ];
}

function mean(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0) / Math.max(1, values.length);
}

/** Returns the slope of the least-squares line. */
function slope(points: readonly { readonly x: number; readonly y: number }[]): number {
  const x = mean(points.map((point) => point.x));
  const y = mean(points.map((point) => point.y));
  const spread = points.reduce((total, point) => total + (point.x - x) ** 2, 0);
  if (spread === 0) return 0;
  return points.reduce((total, point) => total + (point.x - x) * (point.y - y), 0) / spread;
}
