import stringWidth from 'string-width';
import { PLAIN } from './escape.ts';

export { printable, shellWord } from './escape.ts';

/** The display width of the text in terminal columns. */
export function widthOf(text: string): number {
  return PLAIN.test(text) ? text.length : stringWidth(text);
}

/**
 * Truncates the text in the middle to `width` columns. Keeps more of the end, because Pod names differ in their suffix.
 */
export function shortened(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  const atEnd = Math.floor((width - 1) * 0.6);
  if (PLAIN.test(text))
    return `${text.slice(0, width - 1 - atEnd)}…${text.slice(text.length - atEnd)}`;
  const characters = [...new Intl.Segmenter().segment(text)].map(({ segment }) => segment);
  const end = takeWidth(characters.toReversed(), atEnd).reverse().join('');
  const start = takeWidth(characters, width - 1 - widthOf(end)).join('');
  return `${start}…${end}`;
}

/** The first characters that fit into the width. */
function takeWidth(characters: readonly string[], width: number): string[] {
  let used = 0;
  const fitting: string[] = [];
  for (const character of characters) {
    used += widthOf(character);
    if (used > width) break;
    fitting.push(character);
  }
  return fitting;
}

/** A duration in at most two units, as kubectl writes it: `45s`, `5m12s`, `3d4h`. */
export function durationText(seconds: number): string {
  if (seconds === Infinity) return '?';
  const whole = Math.floor(Math.abs(seconds));
  const sign = seconds < 0 ? '-' : '';
  const [minutes, hours, days] = [60, 3_600, 86_400].map((unit) => Math.floor(whole / unit));
  if (whole < 120) return `${sign}${String(whole)}s`;
  if (whole < 600) return `${sign}${units(minutes, 'm', whole % 60, 's')}`;
  if (whole < 3 * 3_600) return `${sign}${String(minutes)}m`;
  if (whole < 8 * 3_600)
    return `${sign}${units(hours, 'h', Math.floor((whole % 3_600) / 60), 'm')}`;
  if (whole < 2 * 86_400) return `${sign}${String(hours)}h`;
  if (whole < 8 * 86_400) {
    return `${sign}${units(days, 'd', Math.floor((whole % 86_400) / 3_600), 'h')}`;
  }
  return `${sign}${String(days)}d`;
}

function units(large = 0, largeUnit: string, small: number, smallUnit: string): string {
  return `${String(large)}${largeUnit}${small === 0 ? '' : `${String(small)}${smallUnit}`}`;
}

/** Formats a value with `describe`, or returns undefined if the value is null. */
export function formatIfSet<T>(
  value: T | null,
  describe: (value: T) => string,
): string | undefined {
  return value === null ? undefined : describe(value);
}

/** Joins up to `max` names with commas, followed by "and N more" if there are more. */
export function listed(names: readonly string[], max: number): string {
  if (names.length === 0) return 'nothing';
  const more = names.length - max;
  return `${names.slice(0, max).join(', ')}${more > 0 ? ` and ${String(more)} more` : ''}`;
}
