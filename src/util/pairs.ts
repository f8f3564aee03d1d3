/** Annotations of leasehold contain `key=value` pairs that are separated by single spaces. */

/** Undefined if the text contains something else, or a key twice. */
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

/** Omits pairs whose value is undefined. */
export function formatPairs(
  pairs: Iterable<readonly [string, string | number | bigint | undefined]>,
): string {
  const defined = [...pairs].filter(([, value]) => value !== undefined);
  return defined.map(([key, value]) => `${key}=${String(value)}`).join(' ');
}
