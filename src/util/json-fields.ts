type Json = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Returns the value if it is a JSON object, and throws otherwise. All parsers in this file validate their input,
 * because a user or another program may have edited the stored JSON.
 */

export function objectOf(value: unknown): Json {
  if (isObject(value)) return value;
  throw new TypeError('it is not an object');
}

export function text(value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw new TypeError('it is not a non-empty string');
}

export function nonNegativeInteger(value: unknown): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw new TypeError('it is not a non-negative integer');
}

/**
 * Matches an RFC 3339 timestamp. The UTC offset is required. Without an offset, each process would parse the time in
 * its own time zone.
 */
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i;

/** Parses RFC 3339 and returns milliseconds since the epoch. */
export function timestamp(value: unknown): number {
  const time = RFC_3339.test(text(value)) ? Date.parse(text(value)) : Number.NaN;
  if (!Number.isNaN(time)) return time;
  throw new TypeError('it is not an RFC 3339 time');
}

export function optional<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  return value === undefined || value === null ? undefined : read(value);
}
