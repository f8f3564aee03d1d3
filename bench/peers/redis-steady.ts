import { Redis } from 'ioredis';
import { Mutex } from 'redis-semaphore';
import { serveSteadyLoad } from '../lock-server/steady-load.ts';

const ports = (process.env.PEER_PORTS ?? '').split(',').map(Number);
const redis = new Redis({
  sentinels: ports.map((port) => ({ host: '127.0.0.1', port })),
  name: process.env.PEER_NAME ?? '',
});
// The client reconnects by itself.
redis.on('error', () => undefined);

serveSteadyLoad(
  async (name) => {
    const mutex = new Mutex(redis, name, { onLockLost: () => undefined });
    await mutex.acquire();
    return {
      get valid() {
        return redis.get(`mutex:${name}`).then((owner) => owner === mutex.identifier);
      },
      release: () => mutex.release(),
    };
  },
  () => redis.quit(),
);
