/** A daily schedule whose next tick is 12 hours away, so that it never fires during a test. */
export const DAILY_CRON = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
