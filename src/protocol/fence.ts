/**
 * A fencing token is a resourceVersion times this number. The remainder counts the turns that the callers of one
 * process take on one entry.
 */
export const FENCE_SCALE = 65_536n;
