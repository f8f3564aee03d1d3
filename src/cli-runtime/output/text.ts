import stringWidth from 'string-width';
import { PLAIN } from './escape.ts';

export { counted, durationText, listed } from '../../util/text.ts';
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

/** Formats a value with `describe`, or returns undefined if the value is null. */
export function formatIfSet<T>(
  value: T | null,
  describe: (value: T) => string,
): string | undefined {
  return value === null ? undefined : describe(value);
}
