import { describe } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import type { Leasehold, Lock, LockServer } from '../../../src/index.ts';
import { testGuarantees } from './guarantees.ts';
import { throughSidecar } from './sidecar-program.ts';
import { LOCK, SERVICE, type Work } from './protected-work.ts';
import { VirtualEnvironment, type EntryPoint } from './virtual-environment.ts';

type Run = (leasehold: Leasehold, work: Work) => Promise<unknown>;

function library(run: Run): EntryPoint {
  return (leasehold) => Promise.resolve({ run: (work) => run(leasehold, work) });
}

/**
 * Runs the work between `acquire()` and `release()`. `close()` releases a lock from `acquire()` without waiting for the
 * work. So on shutdown, this adapter stops the work first and then closes the client.
 */
function withAcquire(lockOf: (leasehold: Leasehold) => Lock): EntryPoint {
  return (leasehold) => {
    const stopping = new AbortController();
    const released: PromiseWithResolvers<void> = Promise.withResolvers();
    const run = async (work: Work): Promise<void> => {
      const held = await lockOf(leasehold).acquire();
      // Call `release()` as soon as the lock is lost. The work may still be running, so this call must not let another
      // process take the lock early.
      held.signal.addEventListener('abort', () => void held.release());
      await work({
        fence: held.fence,
        signal: AbortSignal.any([held.signal, stopping.signal]),
        get validFor() {
          return held.validFor;
        },
      });
      await held.release();
      released.resolve();
      held.signal.throwIfAborted();
    };
    const shutDown = (): Promise<void> => {
      stopping.abort();
      return released.promise.then(() => leasehold.close());
    };
    return Promise.resolve({ run, shutDown });
  };
}

function onBackend(
  backend: (leasehold: Leasehold) => Leasehold | LockServer,
  prefix: string,
): Record<string, EntryPoint> {
  return {
    'lock.run': library((client, work) => backend(client).lock(LOCK).run(work)),
    'lock.acquire': withAcquire((client) => backend(client).lock(LOCK)),
    'semaphore.run': library((client, work) =>
      backend(client).semaphore(LOCK, { permits: 1 }).run(work),
    ),
    'a downgraded write lock': library((client, work) => {
      const lock = backend(client).readWriteLock(LOCK);
      return lock.write.run(async (writing) => {
        await using reading = await lock.downgrade(writing);
        await work(reading);
        if (!reading.valid) reading.signal.throwIfAborted();
      });
    }),
    'the sidecar': throughSidecar(prefix),
  };
}

const IN_LEASES: Record<string, EntryPoint> = {
  ...onBackend((leasehold) => leasehold, ''),
  'the redlock API': library((client, work) =>
    new Redlock(client, { retryCount: -1 }).using([LOCK], 5_000, (signal, { lock }) =>
      work({
        signal,
        // The API of redlock has no fencing token.
        fence: undefined,
        get validFor() {
          return lock.expiration - client.clock.wall();
        },
      }),
    ),
  ),
};

const ON_LOCK_SERVERS = onBackend((leasehold) => leasehold.server(SERVICE), `/servers/${SERVICE}`);

describe.each(Object.entries(IN_LEASES))(
  'the lock guarantees of %s, stored in Leases',
  (_, entryPoint) => {
    testGuarantees(() => VirtualEnvironment.create(entryPoint));
  },
);

describe.each(Object.entries(ON_LOCK_SERVERS))(
  'the lock guarantees of %s, on a lock server',
  { tags: 'long' },
  (_, entryPoint) => {
    testGuarantees(() => VirtualEnvironment.create(entryPoint, { hasServer: true }));
  },
);
