/** A resourceVersion as on some GKE clusters. It exceeds 2^53, and fencing tokens made from it exceed 64 bits. */
export const LARGE_VERSION = 1_763_596_440_927_791_001n;
