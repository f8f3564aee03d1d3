/** The default timings of an election. */
export const LEASE_DURATION = 15_000;
export const RENEW_DEADLINE = 10_000;
export const RETRY_PERIOD = 2_000;
