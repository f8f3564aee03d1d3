import type { Span } from '../shared/messages.ts';
import { durationText } from '../../cli-runtime/output/text.ts';

/**
 * Formatters for the viewer's time zone. They are created lazily, because `new Intl.DateTimeFormat()` takes longer than
 * rendering the page.
 */
const formats: { time?: Intl.DateTimeFormat; day?: Intl.DateTimeFormat } = {};

const DAY_MS = 86_400_000;

/** Formats a timestamp as a local time of day, with the date unless it is today. */
export function clockText(moment: number, now: number): string {
  formats.time ??= new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });
  const time = formats.time.format(moment);
  const isToday =
    Math.abs(now - moment) < DAY_MS && new Date(now).getDate() === new Date(moment).getDate();
  if (isToday) return time;
  formats.day ??= new Intl.DateTimeFormat(undefined, {
    weekday: 'short',
    day: 'numeric',
    month: 'short',
  });
  return `${formats.day.format(moment)}, ${time}`;
}

/** Replaces the UTC timestamps in a text with local times. */
export function withClockTimes(text: string, now: number): string {
  return text.replaceAll(/\d{4}-\d\d-\d\d[T ][\d:]{8}(?:\.\d+)?Z/g, (time) =>
    clockText(Date.parse(time.replace(' ', 'T')), now),
  );
}

/**
 * Adds thousands separators. Avoids `toLocaleString()`, which would take longer than rendering the rest of the page.
 */
export function numberText(number: number): string {
  return String(number).replaceAll(/\B(?=(\d{3})+$)/g, ',');
}

export function spanText(from: number, to: number): string {
  return durationText(Math.max(0, Math.abs(to - from) / 1_000));
}

interface Bar {
  /** The bar's left edge, in percent of the timeline's width. */
  readonly left: number;
  readonly width: number;
  readonly span: Span;
}

/** The minimum width of a bar, so that very short spans stay visible. */
const MIN_WIDTH_PERCENT = 0.4;
/** The maximum number of bars in the timeline. With more, the newest bars would be too narrow to see. */
const MAX_BARS = 40;

/** Computes the position and width of a bar for each recent holder, on a time axis that ends now. */
export function layOutBars(
  spans: readonly Span[],
  now: number,
): { readonly from: number; readonly bars: readonly Bar[] } {
  const shown = spans.slice(0, MAX_BARS).filter(({ since }) => since !== null);
  const from = Math.min(now - 1_000, ...shown.map(({ since }) => since ?? now));
  const percent = (moment: number): number => (100 * (moment - from)) / (now - from);
  const bars = shown.map((span): Bar => {
    const left = Math.min(100 - MIN_WIDTH_PERCENT, percent(span.since ?? now));
    const right = Math.min(100, percent(span.until ?? now));
    return { left, width: Math.max(MIN_WIDTH_PERCENT, right - left), span };
  });
  return { from, bars };
}
