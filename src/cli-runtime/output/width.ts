import { createRequire } from 'node:module';
import { UNICODE_WIDTH } from '../programs.ts';
import type * as UnicodeWidth from './unicode-width.ts';

/** Printable ASCII, and the ellipsis of {@link shortened}: each character takes one column. */
const SINGLE_WIDTH = /^[\x20-\x7e…]*$/;

let unicode: typeof UnicodeWidth | undefined;

/** The display width of the text in terminal columns. */
export function widthOf(text: string): number {
  if (SINGLE_WIDTH.test(text)) return text.length;
  unicode ??= createRequire(import.meta.url)(UNICODE_WIDTH) as typeof UnicodeWidth;
  return unicode.stringWidth(text);
}

/**
 * Truncates the text in the middle to `width` columns. Keeps more of the end, because Pod names differ in their suffix.
 */
export function shortened(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  const atEnd = Math.floor((width - 1) * 0.6);
  if (SINGLE_WIDTH.test(text))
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
