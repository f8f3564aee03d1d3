/**
 * A fencing token is a resourceVersion times this number, plus a counter. Several callers in one process can hold the
 * lock in turn through one entry. The counter gives each of those callers a higher token.
 */
export const FENCE_SCALE = 65_536n;
