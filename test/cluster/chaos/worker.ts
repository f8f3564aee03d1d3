import { setTimeout as sleep } from 'node:timers/promises';
import type { Election, Held, Leasehold, ReadWriteLock } from '../../../src/index.ts';
import { divert } from './divert.ts';
import { identityOf, workerOf, type Sharing } from './history.ts';
import { LONG_HOLD_MS, beginCall, granted, keep, release } from './holds.ts';
import { connectWithRetry, end, finishing, random, record, settings } from './self.ts';
import { SidecarLocks } from './sidecar-locks.ts';
import { WANTED, type Wanted } from './wanted.ts';

type Locks = Pick<Leasehold, 'lock' | 'readWriteLock' | 'semaphore'>;

const MAX_HOLD_MS = 3_000;
/**
 * With lock servers, workers sleep this many times longer between calls. Lock servers respond so fast that the workers
 * would otherwise starve the API server of CPU.
 */
const LOCK_SERVER_SLEEP_FACTOR = 8;
/** Maximum time for which a worker holds its private, uncontended lock. */
const KEEP_MS = 20_000;
const BREAK_MS = 2_500;
const BREAK_EVERY_MS = 10_000;
const READS = 0.6;
const DOWNGRADES = 0.3;
const READING: Sharing = { mode: 'shared' };

/** A lock, or a fixed number of permits of a semaphore. */
interface Acquirable {
  readonly name: string;
  /** How the hold is shared with others. Undefined for an exclusive hold. */
  readonly beside?: Sharing;
  acquire(options?: { timeout?: number; signal?: AbortSignal }): Promise<Held>;
  tryAcquire(): Promise<Held | undefined>;
}

const { ttl, lockServers, sidecar: port } = settings;
/** How many callers compete inside this process. */
const callers = lockServers ? 3 : 4;
const firstBreak = random.between(0, BREAK_EVERY_MS);
const sidecar = port === undefined ? undefined : new SidecarLocks(port);

/**
 * Competes for locks and for leadership until the test stops this worker. Records in the history when the worker held
 * each lock.
 */
async function run(): Promise<void> {
  if (lockServers) divert(lockServers.routes);
  record({ type: 'begin', pid: process.pid, ttl: ttl * 1_000 });
  const leasehold = await connectWithRetry();
  const locks = lockServers ? leasehold.server(lockServers.name) : leasehold;
  await Promise.all([
    ...Array.from({ length: callers }, () => contend(locks)),
    lockServers ? keepOwn(locks) : campaignRepeatedly(leasehold),
  ]);
  record({ type: 'closing' });
  await leasehold.close();
  end();
}

/**
 * Holds a lock that no other worker uses, for long periods. This reveals faults that make a healthy holder lose its
 * lock.
 */
async function keepOwn(locks: Locks): Promise<void> {
  const lock = locks.lock(`kept by ${workerOf(settings.process)}`);
  while (!finishing.aborted) {
    const call = beginCall({ lock: lock.name, how: 'patient' });
    const held = await lock.acquire();
    await keep(call, held, random.between(0, KEEP_MS), () => finishing.aborted);
    await release(call, () => held.release());
  }
}

async function contend(locks: Locks): Promise<void> {
  while (!finishing.aborted) {
    const wanted = random.weighted(WANTED);
    if (sidecar) await use(ofSidecar(sidecar, wanted));
    else if (wanted.kind === 'lock') {
      await use(locks.lock(wanted.name));
    } else if (wanted.kind === 'semaphore') {
      await use(permitsOf(locks, wanted.name, wanted.permits));
    } else {
      const lock = locks.readWriteLock(wanted.name);
      if (random.chance(READS)) await use(readerOf(lock));
      else await use(lock.write, lock);
    }
    const rest = random.chance(0.7) ? random.between(0, 5) : random.between(5, 50);
    await sleep(lockServers ? LOCK_SERVER_SLEEP_FACTOR * rest : Math.max(rest, remainingBreakMs()));
  }
}

/**
 * Returns the milliseconds left in the current break, or a negative number between breaks. During a break, no caller in
 * this process requests a lock, so the session becomes idle. The break ends at about the time when the client ends the
 * idle session. This tests the race between ending a session and using it again.
 */
function remainingBreakMs(): number {
  return BREAK_MS - ((performance.now() + firstBreak) % BREAK_EVERY_MS);
}

/**
 * Returns an object that acquires the lock through the sidecar. For a semaphore, the object requests one permit,
 * because the sidecar API grants only one permit per request.
 */
function ofSidecar(locks: SidecarLocks, wanted: Wanted): Acquirable {
  const { kind, name } = wanted;
  let [how, beside]: [string, Sharing?] = ['mode=write'];
  if (kind === 'semaphore') {
    const limit = wanted.permits;
    [how, beside] = [`permits=${limit}`, { mode: 'permit', weight: 1, limit }];
  } else if (kind === 'read-write lock' && random.chance(READS)) {
    [how, beside] = ['mode=read', READING];
  }
  return {
    name,
    ...(beside && { beside }),
    acquire: (options) => locks.acquire(name, how, options),
    tryAcquire: () => locks.tryAcquire(name, how),
  };
}

/**
 * Returns an object that acquires a random number of permits, usually one or two. Sometimes the number is as high as
 * the semaphore's limit, which excludes all other holders.
 */
function permitsOf(locks: Locks, name: string, limit: number): Acquirable {
  const semaphore = locks.semaphore(name, { permits: limit });
  const max = random.chance(0.3) ? limit : 2;
  const permits = 1 + Math.floor(random.between(0, max));
  return {
    name,
    beside: { mode: 'permit', weight: permits, limit },
    acquire: (options) => semaphore.acquire({ ...options, permits }),
    tryAcquire: () => semaphore.tryAcquire({ permits }),
  };
}

function readerOf({ read }: ReadWriteLock): Acquirable {
  return {
    name: read.name,
    beside: READING,
    acquire: (options) => read.acquire(options),
    tryAcquire: () => read.tryAcquire(),
  };
}

/**
 * Makes one acquire call with a randomly chosen method. If the lock is granted, holds the lock for a random time and
 * then releases it.
 */
async function use(grantor: Acquirable, toDowngrade?: ReadWriteLock): Promise<void> {
  const { name: lock, beside } = grantor;
  const { how, grant } = pickAcquireMethod(grantor);
  const call = beginCall({ lock, how, beside });
  const held = await granted(call, grant());
  if (!held) return;
  await keep(call, held, durationOf(beside !== undefined));
  const isDowngraded = toDowngrade !== undefined && random.chance(DOWNGRADES);
  if (isDowngraded) {
    // Record the `downgrade()` call as the end of the write lock, because other readers may get the lock from that
    // moment.
    const downgrading = (): Promise<void> => downgrade(toDowngrade, held);
    await release(call, downgrading);
  } else await release(call, () => held.release());
}

function pickAcquireMethod(grantor: Acquirable): {
  readonly how: string;
  readonly grant: () => Promise<Held | undefined>;
} {
  const how = random.weighted([
    ['patient', 30],
    ['timeout', 35],
    ['cancel', 15],
    ['try', 20],
  ] as const);
  if (how === 'patient') return { how, grant: () => grantor.acquire() };
  if (how === 'try') return { how, grant: () => grantor.tryAcquire() };
  if (how === 'timeout') {
    const timeout = random.chance(0.3) ? random.between(1, 50) : random.between(50, 6_000);
    return { how, grant: () => grantor.acquire({ timeout }) };
  }
  const timeout = Math.round(random.between(0, 150));
  return { how, grant: () => grantor.acquire({ signal: AbortSignal.timeout(timeout) }) };
}

async function downgrade(lock: ReadWriteLock, held: Held): Promise<void> {
  const call = beginCall({ lock: lock.name, how: 'downgrade', beside: READING });
  const reads = await granted(call, lock.downgrade(held));
  if (!reads) return;
  await keep(call, reads, durationOf(true));
  await release(call, () => reads.release());
}

async function campaignRepeatedly(leasehold: Leasehold): Promise<void> {
  const times = { leaseDuration: 3_000, renewDeadline: 2_000, retryPeriod: 400 };
  const election = leasehold.election('chaos-leader', times);
  while (!finishing.aborted) {
    const timeout = random.chance(0.2) ? Math.round(random.between(10, 3_000)) : undefined;
    await campaign(election, timeout);
    await sleep(random.between(0, 100));
  }
}

async function campaign(election: Election, timeout: number | undefined): Promise<void> {
  const call = beginCall({ lock: `election:${election.name}`, how: 'campaign' });
  const limits = timeout === undefined ? [] : [AbortSignal.timeout(timeout)];
  const signal = AbortSignal.any([finishing, ...limits]);
  const term = await granted(call, election.acquire({ signal }));
  if (!term) return;
  await keep(call, term, random.between(0, random.chance(0.1) ? MAX_HOLD_MS : 150));
  const isPassedOn = random.chance(0.3);
  await release(call, () =>
    isPassedOn ? term.transfer(identityOf(settings.process)) : term.resign(),
  );
}

/**
 * Picks how long to hold a lock. Read locks and permits are held for longer, so that several holders actually overlap.
 */
function durationOf(isBeside: boolean): number {
  if (finishing.aborted) return 0;
  if (random.chance(0.02)) return random.between(LONG_HOLD_MS, 1_200);
  if (isBeside) return random.between(0, 80);
  return random.chance(0.7) ? 0 : random.between(0, 20);
}

await run();
