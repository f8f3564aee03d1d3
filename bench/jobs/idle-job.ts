/** A yearly job: after its first run, no call of the benchmark finds a tick due. */
export const IDLE_JOB = { cron: '0 0 1 1 *', atMost: '1m' } as const;
