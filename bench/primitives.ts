import { adding, compare, cycle, handover, meeting, type Contests } from './contests.ts';
import { checkPeers } from '../harness/databases/programs.ts';
import type { Figure } from './report.ts';
import { Site } from './site.ts';
import { gather } from './teams.ts';

const contests: Contests = {
  // The baseline without any library: the time of the server itself.
  bare: ['a record made and deleted', cycle('bare'), 'curator', 'redis', 'postgres'],
  mutex: ['taken and released', cycle('mutex'), 'curator', 'redis', 'postgres'],
  mutexNext: ['release to the next', handover('mutex'), 'curator', 'redis', 'postgres'],
  readLock: ['taken and released', cycle('reading'), 'curator', 'postgres'],
  writeLock: ['taken and released', cycle('writing'), 'curator', 'postgres'],
  readersNext: [
    'release of a writer to 2 readers',
    handover('writing', { wanted: 'reading', waiters: 2 }),
    'curator',
    'postgres',
  ],
  semaphore: ['taken and released', cycle('semaphore'), 'curator', 'redis'],
  semaphoreNext: [
    'release of 1 of 2 permits to the next',
    handover('semaphore', { holders: 2 }),
    'curator',
    'redis',
  ],
  leaderNext: ['resignation to the next', handover('leadership'), 'curator'],
  latch: [
    'opened until 2 go on',
    handover('shutting', { wanted: 'passing', waiters: 2 }),
    'curator',
  ],
  barrier: ['last arrival until all 3 go on', meeting, 'curator'],
  add: ['an add to a counter', cycle('counter'), 'curator', 'redis', 'postgres'],
  addOfThree: ['the same, of 3 at once', adding(3), 'curator', 'redis', 'postgres'],
};

/**
 * Compares each primitive with Apache Curator on ZooKeeper, redis-semaphore and INCR on Redis, and PostgreSQL's
 * advisory locks. The contestants alternate, with three processes each. etcd, ZooKeeper and PostgreSQL sync each write
 * to disk, and Redis does not. An advisory lock involves no write.
 */
export async function measure(): Promise<Figure[]> {
  const peers = ['curator', 'redis', 'postgres'] as const;
  checkPeers(...peers);
  await using site = await Site.openDurable();
  await using ends = new AsyncDisposableStack();
  const teams = await gather(ends, 3, () => site.worker('primitives-worker.ts'), ...peers);
  return await compare(contests, teams);
}
