import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import type { Held } from 'leasehold';

const TAKES_MS = Number(process.env.TAKES_MS ?? 700);

/**
 * Stores a value, unless a later lock holder has already stored a value. Fencing tokens are too large for Lua's
 * floating-point numbers, so they are compared by length and then as text.
 */
const STORE = `
  local fence, last = ARGV[1], redis.call('hget', KEYS[1], 'fence') or ''
  if #last > #fence or (#last == #fence and last > fence) then return 0 end
  redis.call('hset', KEYS[1], 'fence', fence, 'value', ARGV[2])
  return 1`;

/** Simulates work that takes longer than the interval between two jobs. */
export async function makeReport(redis: Redis, { signal, fence }: Held): Promise<void> {
  console.log('makes the report');
  await pause(TAKES_MS, undefined, { signal });
  const isStored = await redis.eval(STORE, 1, 'report', String(fence), new Date().toISOString());
  if (isStored !== 1)
    throw new Error('stale fencing token: if this persists, reset the fence of report');
  console.log('has made the report');
}
