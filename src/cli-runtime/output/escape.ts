import { printable } from '../../util/printable.ts';

export { oneLine, printable } from '../../util/printable.ts';

/**
 * Quotes text as one word of a command line, so that it is safe to paste. Unprintable characters need `$'...'`, which
 * bash, zsh and POSIX.1-2024 have. An older shell such as dash reads other text, but still as one word.
 */
export function shellWord(text: string): string {
  if (/^[\w.-]+$/.test(text)) return text;
  if (isQuotable(text)) return `'${text.replaceAll("'", String.raw`'\''`)}'`;
  return `$'${text.replace(/['\\]|[^\x20-\x7e]/gu, shellEscape)}'`;
}

/** Whether plain quotes are enough. The joiner in an emoji is printable, but terminals may drop it from a copy. */
export function isQuotable(text: string): boolean {
  return printable(text) === text && !text.includes('\u200d');
}

/** Writes UTF-8 bytes in octal, because `\u` depends on the shell's version and locale. */
function shellEscape(character: string): string {
  if (character === '\n') return String.raw`\n`;
  const bytes = new TextEncoder().encode(character);
  return Array.from(bytes, (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
}
