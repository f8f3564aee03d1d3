/**
 * NOT TO BE COPIED: if the entry is missing or expired, all concurrent requests compute the value at the same time.
 * This is called a cache stampede, or a dogpile.
 */
import { connectToRedis, makeReport, serve } from './service.ts';

const redis = connectToRedis();

serve(async () => {
  const cached = await redis.get('report');
  if (cached !== null) return cached;
  const report = await makeReport();
  await redis.set('report', report, 'PX', 60_000);
  return report;
});
