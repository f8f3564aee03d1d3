/** An etcd revision is an int64. This limit is below the int64 maximum, to leave room for later writes. */
const MAX_INITIAL_VERSION = 9_000_000_000_000_000_000n;

const EPOCH_MS = Date.UTC(2025, 0);
/** More than the server can write. Tokens, which are versions times 2^16, stay below 2^63 until the year 2114. */
const VERSIONS_PER_MS = 50n;

/** Returns a version above those of all earlier servers, because a database that checks tokens outlives them. */
export function versionAt(wallMs: number): bigint {
  return BigInt(Math.max(1, Math.floor(wallMs - EPOCH_MS))) * VERSIONS_PER_MS;
}

/**
 * Parses the resourceVersion at which an API server starts.
 *
 * @param option - the name of the option, for the error message
 * @throws TypeError if the value is out of range, or is a `number` too large to be exact
 */
export function parseInitialVersion(value: bigint | string, option: string): bigint {
  const given: unknown = value;
  if (typeof given === 'number' && given > Number.MAX_SAFE_INTEGER) {
    throw new TypeError(`${option} is too large for a number; pass a bigint or a string`);
  }
  const text = String(value);
  if (/^[1-9]\d*$/.test(text) && BigInt(text) <= MAX_INITIAL_VERSION) return BigInt(text);
  throw new TypeError(
    `${option} must be an integer from 1 to ${MAX_INITIAL_VERSION}, not ${JSON.stringify(text)}`,
  );
}
