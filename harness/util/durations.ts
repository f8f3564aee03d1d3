/**
 * Long durations for tests that run in real time and do not test expiry. A busy machine may give a process no CPU for
 * ten seconds. With the default durations, that process would lose its locks and its leadership.
 *
 * Put tests that need short durations in `test/standalone`, or in a `*.timing.test.ts` file, which runs alone.
 */
export const LONG_TTL = '120s';

/**
 * Long election timings. `leaseDuration` exceeds `renewDeadline` by only 5 s, as in the defaults.
 * `leasehold elect --http` waits for that difference before it resigns, so a larger difference would slow down tests.
 */
export const LONG_TERM = { leaseDuration: '120s', renewDeadline: '115s' } as const;

/**
 * How long a poll waits. It ends before the test's timeout, so that the error can say what was missing. The default
 * suits Pods and benchmarks; `vitest.config.ts` shortens it for all other tests.
 */
export const POLL_TIMEOUT_MS = Number(process.env.LEASEHOLD_TEST_POLL_MS ?? 240_000);
