import type { Span } from '../shared/messages.ts';
import { durationText } from '../../cli-runtime/output/text.ts';

/** Times in the zone of the viewer. Made when first needed, as that takes longer than to draw the page. */
const formats: { time?: Intl.DateTimeFormat; day?: Intl.DateTimeFormat } = {};

const DAY_MS = 86_400_000;

/** Milliseconds since the epoch, as people say it: with the day if that is not today. */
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

/** Replaces the times of the API server in a text by those of the viewer. */
export function withClockTimes(text: string, now: number): string {
  return text.replaceAll(/\d{4}-\d\d-\d\d[T ][\d:]{8}(?:\.\d+)?Z/g, (time) =>
    clockText(Date.parse(time.replace(' ', 'T')), now),
  );
}

/** With commas. `toLocaleString` takes longer than all else on the page. */
export function numberText(number: number): string {
  return String(number).replaceAll(/\B(?=(\d{3})+$)/g, ',');
}

export function spanText(from: number, to: number): string {
  return durationText(Math.max(0, Math.abs(to - from) / 1_000));
}

interface Bar {
  /** Percent of the width. */
  readonly left: number;
  readonly width: number;
  readonly span: Span;
}

/** A span of a moment can still be seen. */
const LEAST_PERCENT = 0.4;
/** Older ones would make the latest too small to see. */
const MOST_BARS = 40;

/** Places the latest spans on a line that ends now. */
export function placed(
  spans: readonly Span[],
  now: number,
): { readonly from: number; readonly bars: readonly Bar[] } {
  const shown = spans.slice(0, MOST_BARS).filter(({ since }) => since !== null);
  const from = Math.min(now - 1_000, ...shown.map(({ since }) => since ?? now));
  const percent = (moment: number): number => (100 * (moment - from)) / (now - from);
  const bars = shown.map((span): Bar => {
    const left = Math.min(100 - LEAST_PERCENT, percent(span.since ?? now));
    const right = Math.min(100, percent(span.until ?? now));
    return { left, width: Math.max(LEAST_PERCENT, right - left), span };
  });
  return { from, bars };
}
