import type { Span, Wait } from '../shared/messages.ts';

/** The minimum width of a bar, so that very short periods stay visible. */
const MIN_WIDTH_PERCENT = 0.6;
/** The maximum number of holds in the chart. With more, the newest bars would be too narrow to see. */
const MAX_HOLDS = 40;
const MAX_LANES = 12;
/** Current holders and current waiters may each take this many lanes, so that neither hides the other. */
const MAX_CURRENT_LANES = 5;
const MIN_AXIS_MS = 10_000;
const MAX_TICKS = 6;
/** The possible distances between two ticks of the time axis, up to one day. */
const STEP_SECONDS = [
  2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200, 86_400,
];
const DAY_MS = 86_400_000;

/** A period in which a process or Pod held the lock or waited for it. */
export interface Period {
  readonly kind: 'held' | 'lost' | 'waited';
  readonly who: string;
  readonly since: number;
  /** Null while the period lasts. */
  readonly until: number | null;
  readonly ending: string;
}

interface Bar extends Period {
  /** The bar's left edge, in percent of the chart's width. */
  readonly left: number;
  readonly width: number;
}

/** One row of the chart: the periods of one process or Pod, oldest first. */
export interface Lane {
  readonly who: string;
  readonly bars: readonly Bar[];
}

interface Chart {
  readonly lanes: readonly Lane[];
  /** Whether some processes or Pods have no lane. */
  readonly isPartial: boolean;
  readonly ticks: readonly { readonly at: number; readonly left: number }[];
  /** The distance between two ticks, in milliseconds. */
  readonly step: number;
}

/**
 * Lays out holds and waits on a time axis that ends now.
 *
 * @param spans - newest first
 * @param waits - the current waits must be in the order of the queue
 */
export function layOutChart(spans: readonly Span[], waits: readonly Wait[], now: number): Chart {
  const holds = spans.flatMap(({ who, since, until, ending, tone }): Period[] =>
    since === null ? [] : [{ kind: tone === 'bad' ? 'lost' : 'held', who, since, until, ending }],
  );
  const recent = holds.filter(({ until }, index) => index < MAX_HOLDS || until === null);
  const oldest = recent.length < holds.length ? (holds[MAX_HOLDS - 1]?.since ?? 0) : -Infinity;
  const waited = waits
    .filter(({ until }) => (until ?? now) >= oldest)
    .map((wait): Period => ({ ...wait, kind: 'waited' }));
  const periods = [...recent.toReversed(), ...waited];
  const names = chooseLanes(periods, now);
  const shown = periods.filter(({ who }) => names.has(who));
  const from = Math.min(now - MIN_AXIS_MS, ...shown.map(({ since }) => since));
  const percent = (moment: number): number => (100 * (moment - from)) / (now - from);
  const barOf = (period: Period): Bar => {
    const left = Math.min(100 - MIN_WIDTH_PERCENT, percent(period.since));
    const right = Math.min(100, percent(period.until ?? now));
    return { ...period, left, width: Math.max(MIN_WIDTH_PERCENT, right - left) };
  };
  const lanes = namesOf(shown).map((who): Lane => {
    const own = shown.filter((period) => period.who === who);
    return { who, bars: own.sort((a, b) => a.since - b.since).map(barOf) };
  });
  // Lanes are in the order of their turns. If processes take several turns, that order would change constantly.
  const isRepeated = namesOf(recent).length < recent.length;
  if (isRepeated) lanes.sort((a, b) => (a.who < b.who ? -1 : 1));
  const step = stepFor(now - from);
  const ticks = ticksBetween(from, now, step).map((at) => ({ at, left: percent(at) }));
  return { lanes, isPartial: namesOf(periods).length > lanes.length, ticks, step };
}

function namesOf(periods: readonly Period[]): string[] {
  return [...new Set(periods.map(({ who }) => who))];
}

/** Chooses who gets a lane: current holders, the next waiters, and then whoever was active most recently. */
function chooseLanes(periods: readonly Period[], now: number): ReadonlySet<string> {
  const current = periods.filter(({ until }) => until === null);
  const ended = periods
    .filter(({ until }) => until !== null)
    .sort((a, b) => (b.until ?? now) - (a.until ?? now));
  const byPriority = new Set([
    ...namesOf(current.filter(({ kind }) => kind !== 'waited')).slice(0, MAX_CURRENT_LANES),
    ...namesOf(current.filter(({ kind }) => kind === 'waited')).slice(0, MAX_CURRENT_LANES),
    ...namesOf([...ended, ...current]),
  ]);
  return new Set([...byPriority].slice(0, MAX_LANES));
}

function stepFor(durationMs: number): number {
  const min = durationMs / MAX_TICKS;
  const seconds = STEP_SECONDS.find((one) => one * 1_000 >= min);
  return seconds === undefined ? Math.ceil(min / DAY_MS) * DAY_MS : seconds * 1_000;
}

/** Returns the multiples of `step` in the viewer's time zone, such as each full hour. */
function ticksBetween(from: number, to: number, step: number): number[] {
  const offset = new Date(to).getTimezoneOffset() * 60_000;
  const first = Math.ceil((from - offset) / step) * step + offset;
  const length = Math.floor((to - first) / step) + 1;
  return Array.from({ length }, (_, index) => first + index * step);
}
