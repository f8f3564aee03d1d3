import { AsyncLocalStorage } from 'node:async_hooks';
import { beforeAll, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

const caller = new AsyncLocalStorage<string>();
const events: string[] = [];

let server: ApiServer;
let leasehold: Leasehold;

beforeAll(async () => {
  server = await ApiServer.start();
  leasehold = await connectToServer(server, {
    ttl: LONG_TTL,
    onEvent: ({ type }) => {
      if (type === 'acquired' || type === 'released')
        events.push(`${type} ${String(caller.getStore())}`);
    },
  });
  return async () => {
    await leasehold.close();
    await server.stop();
  };
});

// Tracing libraries read the async context in the event handler, to attach the event to the caller's trace.
it.for([
  ['a lock', () => leasehold.lock('a').acquire()],
  ['a read lock', () => leasehold.readWriteLock('b').read.acquire()],
  ['a permit', () => leasehold.semaphore('c', { permits: 1 }).acquire()],
] as const)(
  'emits the events for %s in the async context of the waiting caller',
  async ([, acquire]) => {
    events.length = 0;
    const callers = ['first', 'second', 'third'];
    const use = async (): Promise<void> => {
      const held = await acquire();
      await held.release();
    };
    await Promise.all(callers.map((name) => caller.run(name, use)));
    expect(events.toSorted()).toEqual(
      ['acquired', 'released'].flatMap((type) => callers.map((name) => `${type} ${name}`)),
    );
  },
);
