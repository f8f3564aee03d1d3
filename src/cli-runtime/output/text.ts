export { counted, durationText, listed } from '../../util/text.ts';
export { printable, shellWord } from './escape.ts';

/** Formats a value with `describe`, or returns undefined if the value is null. */
export function formatIfSet<T>(
  value: T | null,
  describe: (value: T) => string,
): string | undefined {
  return value === null ? undefined : describe(value);
}
