import { Redlock } from '@sesamecare-oss/redlock';
import { Redis } from 'ioredis';
import { serveLocks } from '../recovery/serve-locks.ts';

const redis = new Redis(Number(process.env.PEER_PORT), '127.0.0.1');
// Use redlock's defaults, except that it retries until it gets the lock.
const redlock = new Redlock([redis], { retryCount: -1 });
const ttl = Number(process.env.PEER_TTL_MILLISECONDS);

serveLocks(
  (name) => redlock.acquire([name], ttl),
  () => redlock.quit(),
);
