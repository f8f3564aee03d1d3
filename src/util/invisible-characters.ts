import { invalid } from './errors.ts';
import { printable } from './printable.ts';

/**
 * Removes what a file, a Secret or a paste adds to a name by accident: line breaks, byte order marks, zero-width
 * spaces, and white space at either end. Only for diagnostics: a trimmed name would be another object than the stored one.
 */
export function visibleName(name: string): string {
  return name.replace(/[\r\n\u200b\ufeff]/g, '').trim();
}

/**
 * Rejects what reading a file or a Secret adds to a name. Programs that read it in other ways would not exclude each
 * other. Any other character may be part of an id.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function checkNameEnds(name: unknown): void {
  if (typeof name !== 'string' || !/^\ufeff|[\r\n]$/.test(name)) return;
  const problem = name.startsWith('\ufeff')
    ? 'starts with a byte order mark'
    : 'ends with a line break';
  throw invalid(
    `the name ${printable(JSON.stringify(name))} ${problem}: trim it. If the name is already in use, see docs/guides/locks.md#names`,
  );
}
