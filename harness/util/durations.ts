/**
 * Long durations for tests that run in real time and do not test expiry. A busy machine may give a process no CPU for
 * ten seconds. With the default durations, that process would lose its locks and its leadership.
 *
 * Put tests that need short durations in `test/standalone/virtual`, or in a `*.timing.test.ts` file, which runs alone.
 */
export const LONG_TTL = '120s';

/**
 * Long election timings. The two values differ by only 5 s, like the defaults. A larger difference would slow down
 * tests, because `leasehold elect --http` waits that long before resigning.
 */
export const LONG_TERM = { leaseDuration: '120s', renewDeadline: '115s' } as const;
