/**
 * A process of an application, written for the released version: does what the test asks for, with the library whose index
 * it is given. `Application` is the other end.
 */
import { once } from 'node:events';
import type * as Library from '../../../src/index.ts';
import type { Held, HeldAll, Leadership } from '../../../src/index.ts';
import { serve } from '../../../harness/process/worker.ts';
import { Contention, type Locks } from './contention.ts';
import { HistoryWriter, monotonic } from '../../cluster/chaos/history.ts';

export interface ApplicationSettings {
  /** The library's index. */
  readonly library: string;
  readonly kubeconfig: string;
  readonly identity: string;
  readonly ttlSeconds: number;
  /** The name of the lock servers that have its locks. Without, they are in Leases. */
  readonly lockServers?: string;
  /** For tests in which no leader dies: no stall can end its terms. */
  readonly hasLongTerms?: boolean;
  /** The first two releases do not have it. */
  readonly restAfter?: string;
  /** When its daily jobs are due. */
  readonly cron: string;
  /** Where it writes what it does. */
  readonly history: string;
}

/** Short, so that a dead leader is followed soon, but not by the stalls of a busy machine. */
const TERM = { leaseDuration: '10s', renewDeadline: '7s', retryPeriod: '400ms' } as const;
const LONG_TERM = { leaseDuration: '600s', renewDeadline: '400s', retryPeriod: '1s' } as const;

const settings = JSON.parse(process.env.APPLICATION ?? '{}') as ApplicationSettings;
const { connect } = (await import(settings.library)) as typeof Library;
const { kubeconfig, identity, ttlSeconds, lockServers, cron, restAfter } = settings;
const DAILY = { cron, atMost: '1m', catchUp: 'last' } as const;
const waited = new Set<string>();
let endedSessions = 0;
const listeners = new Set<() => void>();

/** Looks now, and after each change, until there is what is looked for. */
function until(isSo: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    const look = (): void => {
      if (!isSo()) return;
      listeners.delete(look);
      resolve();
    };
    listeners.add(look);
    look();
  });
}

function changed(): void {
  for (const look of listeners) look();
}

const client = await connect({
  kubeconfig,
  identity,
  ttl: ttlSeconds * 1_000,
  ...(restAfter && { restAfter }),
  onEvent: (event) => {
    if (event.type === 'waiting') waited.add(event.lock);
    else if (event.type === 'session-ended') endedSessions += 1;
    else return;
    changed();
  },
});
const locks: Locks = lockServers === undefined ? client : client.server(lockServers);
const history = new HistoryWriter(settings.history);
const timings = settings.hasLongTerms ? LONG_TERM : TERM;
const electionOf = (name: string) => client.election(name, { ...timings, identity });
const contention = new Contention({ client, locks }, electionOf('director'), history);
const held = new Map<string, Held | HeldAll>();
const ending = new AbortController();
const shards = new Set<number>();
const tries: number[] = [];
let term: Leadership | undefined;

/** All that a test can ask for. Holds are kept, by the name of their lock, until they are released. */
const work = {
  /** Resolves when this process has connected. */
  begin: (): Promise<void> => Promise.resolve(),
  lock: async (name: string): Promise<bigint> => {
    const metadata = { by: identity };
    const hold = await locks.lock(name, { lockDelay: 0 }).acquire({ timeout: '10m', metadata });
    held.set(name, hold);
    return hold.fence;
  },
  /** Resolves when this process is in the queue of the lock. */
  waits: async (name: string): Promise<void> => {
    await until(() => waited.has(name));
  },
  /** Resolves when so many sessions of this process have ended. */
  rests: (count: number): Promise<void> => until(() => endedSessions >= count),
  /** Resolves with what is said when somebody asks for a lock that this process holds. */
  releaseRequested: async (name: string): Promise<string> => {
    const signal = held.get(name)?.releaseRequested;
    if (signal && !signal.aborted) await once(signal, 'abort');
    return String(signal?.reason);
  },
  requestRelease: async (name: string, reason: string): Promise<number> => {
    return locks.lock(name).requestRelease({ reason });
  },
  tryLock: async (name: string): Promise<boolean> => {
    const hold = await locks.lock(name).tryAcquire();
    if (hold) held.set(name, hold);
    return hold !== undefined;
  },
  lockAll: async (...names: string[]): Promise<Record<string, bigint>> => {
    const hold = await client.lockAll(names).acquire({ timeout: '10m' });
    held.set(names.join(), hold);
    return hold.fences;
  },
  read: async (name: string): Promise<void> => {
    held.set(name, await locks.readWriteLock(name).read.acquire({ timeout: '10m' }));
  },
  write: async (name: string): Promise<void> => {
    held.set(name, await locks.readWriteLock(name).write.acquire({ timeout: '10m' }));
  },
  writeThenRead: async (name: string): Promise<void> => {
    const both = locks.readWriteLock(name);
    held.set(name, await both.downgrade(await both.write.acquire({ timeout: '10m' })));
  },
  permits: async (name: string, permits: number, of: number): Promise<void> => {
    const semaphore = locks.semaphore(name, { permits: of });
    held.set(name, await semaphore.acquire({ permits, timeout: '10m' }));
  },
  resize: async (name: string, permits: number, of: number): Promise<void> => {
    await client.semaphore(name, { permits: of }).resize(permits);
  },
  release: async (name: string): Promise<void> => {
    await held.get(name)?.release();
    held.delete(name);
  },
  lead: async (name: string, value: string): Promise<bigint> => {
    const won = await electionOf(name).acquire({ value });
    // As the library asks of whoever leads.
    won.signal.addEventListener('abort', () => void won.resign());
    term = won;
    return won.fence;
  },
  resign: async (): Promise<void> => {
    await term?.resign();
  },
  transfer: async (to: string): Promise<void> => {
    await term?.transfer(to);
  },
  /** Resolves with what that leader has published. */
  sees: async (name: string, leader: string): Promise<string | undefined> => {
    for await (const seen of electionOf(name).observe()) {
      if (seen?.identity === leader) return seen.value;
    }
    return undefined;
  },
  join: async (name: string): Promise<void> => {
    await client.group(name).join({ metadata: { name: identity } });
  },
  /** Resolves when just these are in the group. */
  meets: async (name: string, ...wanted: string[]): Promise<void> => {
    for await (const { members } of client.group(name).observe()) {
      const names = members.map(({ metadata }) => String(metadata.name));
      if (names.toSorted().join() === wanted.toSorted().join()) return;
    }
  },
  /** Whether it was this process that has run today's job. */
  runDaily: async (name: string): Promise<boolean> => {
    return (await client.once(name, DAILY).tryRun(() => identity)) !== undefined;
  },
  /** Whether it has tried today's job, which fails. Version 0.1.0 does not know retries. */
  failDaily: async (name: string): Promise<boolean> => {
    let hasTried = false;
    const job = client.once(name, { ...DAILY, retries: 1 });
    const trying = job.tryRun(() => {
      hasTried = true;
      throw new Error('no paper');
    });
    await trying.catch(() => undefined);
    return hasTried;
  },
  /** What people do with jobs. Version 0.1.0 cannot. */
  manage: async (name: string, what: 'pause' | 'resume' | 'trigger'): Promise<void> => {
    await client.once(name, DAILY)[what]();
  },
  /** Runs a daily job until the end of the process, which fails at its first try. */
  runFailing: (name: string): Promise<void> => {
    const { signal } = ending;
    const job = client.once(name, { ...DAILY, retries: 1, backoff: 0 });
    void job.run(
      ({ tryNumber }) => {
        tries.push(tryNumber);
        changed();
        if (tryNumber === 1) throw new Error('no paper');
      },
      { signal },
    );
    return Promise.resolve();
  },
  /** Resolves with the numbers of the tries that this process has made, when there are so many. */
  tries: async (count: number): Promise<number[]> => {
    await until(() => tries.length >= count);
    return tries;
  },
  add: async (name: string, n: number): Promise<number> => {
    return client.counter(name).add(n, { timeout: '10m' });
  },
  count: async (name: string): Promise<number> => {
    return client.counter(name).get();
  },
  countDown: async (name: string, count: number): Promise<number> => {
    return client.latch(name, { count }).countDown();
  },
  opened: async (name: string, count: number): Promise<void> => {
    await client.latch(name, { count }).wait({ timeout: '10m' });
  },
  arrive: async (name: string, parties: number): Promise<void> => {
    await client.barrier(name, { parties }).arrive({ timeout: '10m' });
  },
  /** Runs shards until the end of the process. */
  runShards: (name: string, count: number): Promise<void> => {
    const { signal } = ending;
    void client.shards(name, { count }).run(
      async (owned) => {
        shards.add(owned.shard);
        changed();
        if (!owned.signal.aborted) await once(owned.signal, 'abort');
        shards.delete(owned.shard);
        changed();
      },
      { signal },
    );
    return Promise.resolve();
  },
  /** Resolves with them when they are so many. */
  ownShards: async (count: number): Promise<number[]> => {
    await until(() => shards.size === count);
    return [...shards];
  },
  /** Runs a job each second until the end of the process. */
  runJob: (name: string): Promise<void> => {
    const { signal } = ending;
    const job = client.once(name, { every: '1s', atMost: '10s' });
    void job.run(
      ({ tick, fence }) => {
        const run = { tick: tick.toISOString(), fence: String(fence) };
        history.write({ type: 'run', at: monotonic(), ...run });
      },
      { signal },
    );
    return Promise.resolve();
  },
  contend: async (): Promise<void> => {
    await contention.run();
  },
  /** In order, with all that it has. */
  close: async (): Promise<void> => {
    ending.abort();
    await client.close();
  },
};

export type Work = typeof work;

const functions = Object.entries(work).map(([name, act]) => [
  name,
  (input: readonly unknown[]) =>
    (act as (...input: readonly unknown[]) => Promise<unknown>)(...input),
]);
serve({ ...(Object.fromEntries(functions) as object), stop: work.close });
