/** An etcd revision is an int64. This limit is below the int64 maximum, to leave room for later writes. */
const MAX_INITIAL_VERSION = 9_000_000_000_000_000_000n;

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
    `${option} must be an integer from 1 to ${String(MAX_INITIAL_VERSION)}, not ${JSON.stringify(text)}`,
  );
}
