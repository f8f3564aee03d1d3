import { randomUUID } from 'node:crypto';
import { Redlock } from '@sesamecare-oss/redlock';
import { Redis, type Result } from 'ioredis';
import { serve } from '../../harness/process/worker.ts';
import { checkSignal } from './calls.ts';
import { crowd, oneByOne } from './pairs.ts';

declare module 'ioredis' {
  interface RedisCommander<Context> {
    free(key: string, value: string): Result<number, Context>;
  }
}

/**
 * The unlock script from the Redis documentation. It prevents a former holder from releasing the next holder's lock.
 */
const free = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`;
const ttlMilliseconds = 30_000;

const redis = new Redis(Number(process.env.PEER_PORT), '127.0.0.1', {
  tls: { ca: process.env.PEER_AUTHORITY },
  scripts: { free: { lua: free, numberOfKeys: 1 } },
  enableAutoPipelining: process.env.PEER_PIPELINING === 'true',
});
const redlock = new Redlock([redis]);

async function bare(name: string): Promise<void> {
  const value = randomUUID();
  const taken = await redis.set(name, value, 'PX', ttlMilliseconds, 'NX');
  if (taken !== 'OK') throw new Error(`${name} is taken`);
  if ((await redis.free(name, value)) !== 1) throw new Error(`${name} was lost`);
}

function using(name: string): Promise<void> {
  return redlock.using([name], ttlMilliseconds, checkSignal);
}

const pair = process.env.PEER_CALL === 'using' ? using : bare;

serve({
  oneByOne: (pairs: number) => oneByOne(pair, pairs),
  crowd: (milliseconds: number) => crowd(pair, milliseconds),
  async stop() {
    await redis.quit();
  },
});
