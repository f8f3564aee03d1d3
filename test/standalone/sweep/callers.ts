import type { Leasehold } from '../../../src/index.ts';
import { sleep } from './virtual-globals.ts';

export const TIMEOUT_MS = 5_000;
const LIMITED = { timeout: '5s' } as const;

export interface Callers {
  readonly call: (client: Leasehold, index: number) => Promise<unknown>;
  /** The number of clients that take turns to call; 1 by default. */
  readonly clients?: number;
  /** Whether all calls of the cell begin at once. */
  readonly isBatch?: true;
  /** Selects the calls whose successes count; all by default. */
  readonly counts?: (index: number) => boolean;
}

const work = (): Promise<void> => sleep(20);
const nameOf = (index: number): string => `order-${index}`;
const isUnlimited = (index: number): boolean => index % 20 === 0;

const mixed: Callers['call'] = (client, index) =>
  client.lock(nameOf(index)).run(work, isUnlimited(index) ? {} : LIMITED);

const tryOnce: Callers['call'] = async (client, index) => {
  const held = await client.lock(nameOf(index)).tryAcquire();
  if (!held) throw new Error('a free lock was reported as taken');
  await work();
  await held.release();
};

export const CALLERS = {
  timeout: { call: (client, index) => client.lock(nameOf(index)).run(work, LIMITED) },
  signal: {
    call: async (client, index) => {
      const caller = new AbortController();
      const timer = setTimeout(() => caller.abort(), TIMEOUT_MS);
      const held = await client.lock(nameOf(index)).acquire({ signal: caller.signal });
      clearTimeout(timer);
      await work();
      await held.release();
    },
  },
  /** One call in 20 has no timeout. */
  mixed: { call: mixed },
  /** The same calls, of which only those without a timeout count. */
  unlimited: { call: mixed, counts: isUnlimited },
  try: { call: tryOnce },
  lockAll: {
    call: (client, index) =>
      client.lockAll([nameOf(2 * index), nameOf(2 * index + 1)]).run(work, LIMITED),
  },
  batch: { isBatch: true, call: (client, index) => client.lock(nameOf(index)).run(work) },
  'timed-batch': {
    isBatch: true,
    call: (client, index) => client.lock(nameOf(index)).run(work, LIMITED),
  },
  'try-batch': { isBatch: true, call: tryOnce },
  contended: {
    clients: 3,
    call: (client, index) => client.lock(nameOf(index % 2)).run(() => sleep(300), LIMITED),
  },
} satisfies Record<string, Callers>;
