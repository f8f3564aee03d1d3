import { describe } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import type { HeldAll, Leasehold } from '../../../src/index.ts';
import { testCallers, type Callback, type CallbackApi } from '../contract/callers.ts';
import { LOCK, SERVICE } from '../contract/virtual-environment.ts';

const REENTRANT = { reentrant: true };

describe.each([
  ['in Leases', false],
  ['on a lock server', true],
])('%s', (_, hasServer) => {
  const backend = (client: Leasehold) => (hasServer ? client.server(SERVICE) : client);

  describe('lock.run', () => {
    testCallers(
      (client) => {
        const lock = backend(client).lock(LOCK);
        return { run: lock.run.bind(lock), acquire: () => lock.acquire(REENTRANT) };
      },
      { hasServer, isReentrant: true },
    );
  });

  describe('write.run', () => {
    testCallers(
      (client) => {
        const lock = backend(client).readWriteLock(LOCK);
        return {
          run: (callback, options) =>
            lock.write.run((held) => {
              const { fence, signal } = held;
              return callback({ fence, signal, toReadLock: () => lock.downgrade(held) });
            }, options),
          acquire: () => lock.write.acquire(REENTRANT),
        };
      },
      { hasServer, isReentrant: true },
    );
  });

  describe('semaphore.run', () => {
    testCallers((client) => backend(client).semaphore(LOCK, { permits: 1 }), { hasServer });
  });
});

describe('lockAll.run', () => {
  const handleOf = (held: HeldAll) => ({
    fence: held.fences[LOCK],
    signal: held.signal,
    release: () => held.release(),
  });
  testCallers(
    (client) => {
      const locks = client.lockAll(['audit', LOCK]);
      return {
        run: (callback, options) => locks.run((held) => callback(handleOf(held)), options),
        acquire: () => locks.acquire(REENTRANT).then(handleOf),
      };
    },
    { isReentrant: true },
  );
});

describe('redlock.using', () => {
  testCallers((client) => ({
    run: (callback) =>
      new Redlock(client, { retryCount: -1 }).using([LOCK], 5_000, (signal) =>
        callback({ signal, fence: undefined }),
      ),
  }));
});

interface Loop {
  run(callback: Callback, options: { signal: AbortSignal }): Promise<unknown>;
}

function untilSuccess(loop: Loop): CallbackApi {
  const stop = new AbortController();
  const { signal } = stop;
  return {
    run: (callback) => loop.run((handle) => callback(handle).then(() => stop.abort()), { signal }),
  };
}

describe.each<[string, (client: Leasehold) => Loop]>([
  ['election.run', (client) => client.election(LOCK)],
  ['job.run', (client) => client.job(LOCK, { every: '10s', atMost: '40s' })],
  ['shards.run', (client) => client.shards(LOCK, { count: 1 })],
])('%s', (_, loopOf) => {
  testCallers((client) => untilSuccess(loopOf(client)), { isLoop: true });
});
