/** Once a day, half a day from now: so no tick comes while a test runs. */
export const DAILY_CRON = `0 ${String((new Date().getUTCHours() + 12) % 24)} * * *`;
