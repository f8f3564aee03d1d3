/**
 * Long durations for tests that run in real time and do not test expiry. With the default durations, a process loses
 * its locks and its leadership if a busy machine gives it no CPU for ten seconds. A test that needs a short duration
 * belongs in `test/standalone/virtual`, or in a `*.timing.test.ts` file, which runs alone.
 */
export const LONG_TTL = '120s';

/**
 * Long election timings. They differ by only 5 s, like the defaults, because `leasehold elect --http` waits for that
 * difference before it resigns.
 */
export const LONG_TERM = { leaseDuration: '120s', renewDeadline: '115s' } as const;
