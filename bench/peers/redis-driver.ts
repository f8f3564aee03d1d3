import { Redis } from 'ioredis';
import { Mutex, Semaphore } from 'redis-semaphore';
import { servePrimitives } from '../primitives/driver.ts';

const redis = new Redis(Number(process.env.PEER_PORT), '127.0.0.1');
const key = `bare-${process.pid}`;

servePrimitives(
  {
    bare: { acquire: () => redis.set(key, 'held'), release: () => redis.del(key) },
    mutex: new Mutex(redis, 'mutex'),
    semaphore: new Semaphore(redis, 'semaphore', 2),
    counter: { acquire: () => redis.incr('counter') },
  },
  async () => {
    await redis.quit();
  },
);
