// @module-tag long
import { AsyncLocalStorage } from 'node:async_hooks';
import { Socket } from 'node:net';
import { beforeAll, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { isCollected } from '../../../harness/util/collected.ts';
import { serveWithLongTtl } from '../support/long-ttl-server.ts';

/** A short TTL, so that renewals soon produce the requests that the test inspects. */
const TTL = '2s';
const REQUEST_COUNT = 4;

const request = new AsyncLocalStorage<object>();
let server: ApiServer;

beforeAll(async () => {
  server = await ApiServer.start();
  return () => server.stop();
});

/**
 * Intercepts the next `REQUEST_COUNT` HTTP requests. For each request, returns the AsyncLocalStorage store that was
 * active when the request was written to the socket.
 */
function nextRequests(): Promise<readonly unknown[]> {
  const stores: unknown[] = [];
  const write = Reflect.get<Socket, 'write'>(Socket.prototype, 'write');
  return new Promise((resolve) => {
    Socket.prototype.write = function (this: Socket, ...args: unknown[]) {
      if (
        /^[A-Z]+ \S+ HTTP\/1\.1\r\n/.test(String(args[0])) &&
        stores.push(request.getStore()) === REQUEST_COUNT
      ) {
        Socket.prototype.write = write;
        resolve(stores);
      }
      return Reflect.apply(write, this, args) as boolean;
    };
  });
}

const once = { cron: '* * * * * *', atMost: '10s' } as const;

// A web service makes these calls while it handles an HTTP request. The leasehold client lives longer than the request,
// so the client must not keep the request's async context in memory.
it.for<[string, (client: Leasehold) => Promise<unknown>]>([
  ['a lock', (client) => client.lock('a').acquire()],
  ['lock.run', (client) => client.lock('a').run(() => undefined)],
  ['tryAcquire', (client) => client.lock('a').tryAcquire()],
  ['a read lock', (client) => client.readWriteLock('b').read.acquire()],
  ['a permit', (client) => client.semaphore('c', { permits: 2 }).acquire()],
  ['several locks', (client) => client.lockAll(['d', 'e']).acquire()],
  ['an election', (client) => client.election('g', { priority: 1 }).acquire()],
  ['a group', (client) => client.group('h').join()],
  [
    'group.observe',
    async (client) => {
      for await (const state of client.group('h').observe()) return state;
      return undefined;
    },
  ],
  ['a job', (client) => client.job('i', once).tryRun(() => undefined)],
  ['a counter', (client) => client.counter('j').add(1)],
  ['a barrier', (client) => client.barrier('k', { parties: 1 }).arrive()],
])("background work does not retain the caller's async context after using %s", ([, call]) =>
  expectNoRetainedContext(call),
);

it("background work does not retain the caller's async context after using a lock of a lock server", async () => {
  await using _lockServer = await serveWithLongTtl('orders', (options) =>
    connectToServer(server, options),
  );
  await expectNoRetainedContext((client) => client.server('orders').lock('f').acquire());
});

async function expectNoRetainedContext(
  call: (client: Leasehold) => Promise<unknown>,
): Promise<void> {
  const leakedEvents: string[] = [];
  let isOver = false;
  await using client = await connectToServer(server, {
    ttl: TTL,
    onEvent: ({ type }) => {
      if (isOver && request.getStore()) leakedEvents.push(type);
      // On a busy machine the session can expire. Acquire a lock to start a new session, because the test needs its
      // renewal requests.
      if (type === 'session-lost') client.lock('next').acquire().catch(String);
    },
  });
  // The test needs background requests, but counters and jobs start no session. So also acquire a lock: its session
  // sends renewals in the background.
  const store = new WeakRef({});
  const use = async (): Promise<unknown> => {
    const result = await call(client);
    await client.lock('of the session').acquire();
    return result;
  };
  const result = await request.run(store.deref() ?? {}, use);
  isOver = true;
  expect(await nextRequests()).toEqual(Array.from({ length: REQUEST_COUNT }, () => undefined));
  expect(leakedEvents).toEqual([]);
  expect(await isCollected(store)).toBe(true);
  // Use `result` here, so that it is not garbage-collected before the check above.
  expect([result]).toHaveLength(1);
}
