import {
  concurrentIncrements,
  compare,
  cycle,
  handover,
  barrierLatency,
  type Scenarios,
} from './scenarios.ts';
import { checkPeers } from '../../harness/databases/programs.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { startDrivers } from './systems.ts';

const scenarios: Scenarios = {
  // A baseline without any lock library. It shows the latency of each system's server alone.
  bare: ['create and delete a record', cycle('bare'), 'curator', 'redis', 'postgres'],
  mutex: ['acquire and release', cycle('mutex'), 'curator', 'redis', 'postgres'],
  mutexNext: ['handover to the next process', handover('mutex'), 'curator', 'redis', 'postgres'],
  readLock: ['acquire and release', cycle('reading'), 'curator', 'postgres'],
  writeLock: ['acquire and release', cycle('writing'), 'curator', 'postgres'],
  readersNext: [
    'handover from a writer to 2 readers',
    handover('writing', { wanted: 'reading', waiters: 2 }),
    'curator',
    'postgres',
  ],
  semaphore: ['acquire and release', cycle('semaphore'), 'curator', 'redis'],
  semaphoreNext: [
    'handover of 1 of 2 permits',
    handover('semaphore', { holders: 2 }),
    'curator',
    'redis',
  ],
  leaderNext: ['resignation until the next leader starts', handover('leadership'), 'curator'],
  latch: [
    'count down until 2 waiters continue',
    handover('shutting', { wanted: 'passing', waiters: 2 }),
    'curator',
  ],
  barrier: ['last arrival until all 3 parties continue', barrierLatency, 'curator'],
  add: ['increment a counter', cycle('counter'), 'curator', 'redis', 'postgres'],
  addOfThree: [
    'increment a counter from 3 processes at once',
    concurrentIncrements(3),
    'curator',
    'redis',
    'postgres',
  ],
};

/**
 * Compares each primitive with its equivalent in Apache Curator (ZooKeeper), Redis (redis-semaphore and INCR) and
 * PostgreSQL (advisory locks). The systems take turns, with three processes each. etcd, ZooKeeper and PostgreSQL sync
 * each write to disk, and Redis does not. An advisory lock involves no write.
 */
export async function measure(): Promise<Figure[]> {
  const peers = ['curator', 'redis', 'postgres'] as const;
  checkPeers(...peers);
  await using testbed = await Testbed.openDurable();
  await using cleanup = new AsyncDisposableStack();
  const driversBySystem = await startDrivers(
    cleanup,
    3,
    () => testbed.worker('primitives/library-driver.ts'),
    ...peers,
  );
  return await compare(scenarios, driversBySystem);
}
