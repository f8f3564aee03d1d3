/** Annotations of leasehold contain `key=value` pairs that are separated by single spaces. */

/** Parses space-separated `key=value` pairs. Returns undefined if the text is malformed or has a duplicate key. */
export function parsePairs(text: string): Map<string, string> | undefined {
  const pairs = new Map<string, string>();
  for (const pair of text.split(' ')) {
    const equals = pair.indexOf('=');
    const key = pair.slice(0, equals);
    if (equals <= 0 || pairs.has(key)) return undefined;
    pairs.set(key, pair.slice(equals + 1));
  }
  return pairs;
}

/** Formats space-separated `key=value` pairs. Omits pairs whose value is undefined. */
export function formatPairs(
  pairs: Iterable<readonly [string, string | number | bigint | undefined]>,
): string {
  const defined = [...pairs].filter(([, value]) => value !== undefined);
  return defined.map(([key, value]) => `${key}=${String(value)}`).join(' ');
}
