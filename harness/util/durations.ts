/**
 * Durations for tests that run in real time and are not about expiry. With the product's defaults, a process that a busy
 * machine starves for ten seconds loses its locks and its leadership. A test that needs a short duration belongs in
 * `test/standalone/virtual`, or in a `*.timing.test.ts` file, which runs alone.
 */
export const LONG_TTL = '120s';

/** The two differ by 5 s, like the defaults: `leasehold elect --http` waits for that long before it resigns. */
export const LONG_TERM = { leaseDuration: '120s', renewDeadline: '115s' } as const;
