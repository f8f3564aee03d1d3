/**
 * A very large resourceVersion, as on some GKE clusters. The value exceeds 2^53, and the resulting fencing tokens
 * exceed 64 bits.
 */
export const LARGE_VERSION = 1_763_596_440_927_791_001n;
