/** One Pod of a service whose response is expensive to compute. */
import { connect } from 'leasehold';
import { Cache } from './cache.ts';
import { connectToRedis, makeReport, serve } from './service.ts';

const leasehold = await connect();
const cache = new Cache(connectToRedis(), leasehold, { fresh: 60_000, stale: 600_000 });

const server = serve(() => cache.get('report', makeReport));

// Finish the open requests first, then release any lock that is still held.
process.once('SIGTERM', () => {
  server.close(() => void leasehold.close().then(() => process.exit(0)));
});
