import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import { describe, expect, it } from 'vitest';
import { isCollected } from '../../../harness/util/collected.ts';
import { untilAborted, type Held } from '../../../src/index.ts';
import { BACKENDS, DECLINED, outcomeOf, REENTRANT, start } from '../callbacks/callback-world.ts';

const fenceOf = ({ fence }: Held): bigint => fence;
const isUsable = ({ valid, signal }: Held): boolean => valid && !signal.aborted;

describe.each(BACKENDS)('%s', (_, server) => {
  it('a success aborts no signal, so a response can be read after run()', async () => {
    const { client, lock, finish } = start(server);
    const signals = await finish(
      lock.run((outer) => lock.run((inner) => [outer.signal, inner.signal], REENTRANT)),
    );
    await finish(client.close());
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false]);
  });

  it('neither the error nor the repeated release of a nested call affects the outer one', async () => {
    const { lock, finish } = start(server);
    const run = lock.run(async (outer) => {
      const error = await outcomeOf(lock.run(() => Promise.reject(DECLINED), REENTRANT));
      const inner = await lock.acquire(REENTRANT);
      await Promise.all([inner.release(), inner.release()]);
      return [error, isUsable(outer), await lock.run(isUsable, REENTRANT)];
    });
    expect(await finish(run)).toEqual([DECLINED, true, true]);
  });

  it('recursive calls share one token', async () => {
    const { lock, finish } = start(server);
    const fences: bigint[] = [];
    const recurse = (): Promise<unknown> =>
      lock.run(({ fence }) => fences.push(fence) < 200 && recurse(), REENTRANT);
    await finish(recurse());
    expect(fences).toEqual(Array(200).fill(fences[0]));
  });

  it('nested siblings run concurrently', async () => {
    const { lock, finish, sleep } = start(server);
    let started = 0;
    const work = (): Promise<number> => {
      started += 1;
      return sleep(100).then(() => started);
    };
    const run = lock.run(() => Promise.all([lock.run(work, REENTRANT), lock.run(work, REENTRANT)]));
    expect(await finish(run)).toEqual([2, 2]);
  });

  it('a nested run can await the outer one, nest again, and close the client', async () => {
    const { client, lock, finish } = start(server);
    const work = async (): Promise<boolean> => {
      await outer;
      const result = await lock.run(isUsable, REENTRANT);
      await client.close();
      return result;
    };
    const outer = lock.run(() => ({ nested: lock.run(work, REENTRANT) }));
    expect(await finish(outer.then(({ nested }) => nested))).toBe(true);
  });

  it.each([false, true])(
    'a call with reentrant: %s queues after the callback has released the lock, or has ended',
    async (reentrant) => {
      const { lock, finish, sleep } = start(server);
      const isNew = async ({ fence }: Held) => (await lock.run(fenceOf, { reentrant })) > fence;
      expect(await finish(lock.run((held) => held.release().then(() => isNew(held))))).toBe(true);
      const outer = lock.run((held) => {
        void lock.run(() => sleep(1_000), REENTRANT);
        return { later: sleep(100).then(() => isNew(held)) };
      });
      expect(await finish(outer.then(({ later }) => later))).toBe(true);
    },
  );

  it('a reentrant poll that a timer restarts lets other processes in', async () => {
    const { cluster, lock, rival, finish, sleep } = start(server);
    let isServed = false;
    const poll = (): Promise<void> =>
      lock.run(async () => {
        await sleep(200);
        if (!isServed) void sleep(1).then(poll);
      }, REENTRANT);
    await cluster.settled(poll());
    expect(await finish(rival.run(() => (isServed = true), { timeout: '30s' }))).toBe(true);
  });

  it('a listener queues by itself after the remedy of REENTRANT', async () => {
    const { lock, finish } = start(server);
    const calls: Promise<bigint | string>[] = [];
    const listener = (): void => void calls.push(lock.run(fenceOf).catch(String));
    const orders = new EventEmitter().on('new', listener).on('new', AsyncResource.bind(listener));
    const fence = await finish(
      lock.run((held) => {
        orders.emit('new');
        return held.fence;
      }),
    );
    const [plain, bound] = await Promise.all(calls);
    expect(plain).toContain('AsyncResource.bind()');
    expect(bound).toBeGreaterThan(fence);
  });
});

describe('memory', { tags: 'long' }, () => {
  const CALLS = 200;

  async function expectCollected(references: readonly WeakRef<object>[]): Promise<void> {
    expect(references.length).toBeGreaterThanOrEqual(CALLS);
    // The first and last calls may still be referenced from the stack or the async context.
    for (const one of references.slice(10, -10)) expect(await isCollected(one)).toBe(true);
  }

  it('a long hold keeps no ended run and no forgotten handle, but still notifies their listeners', async () => {
    const { cluster, client, lock } = start();
    const references: WeakRef<object>[] = [];
    const note = (held: Held) => references.push(new WeakRef(held), new WeakRef(held.signal));
    let isNotified = false;
    const ready = new Promise<void>((resolve) => {
      void lock.run(async ({ signal }) => {
        await lock.run((held) => void (held.signal.onabort = () => (isNotified = true)), REENTRANT);
        for (let count = 0; count < CALLS; count += 1) {
          await lock.run(note, REENTRANT);
          references.push(new WeakRef(await lock.acquire(REENTRANT)));
          await using held = await lock.acquire(REENTRANT);
          note(held);
        }
        resolve();
        await untilAborted(signal);
      });
    });
    await cluster.settled(ready);
    await expectCollected(references);
    await cluster.settled(client.close());
    expect(isNotified).toBe(true);
  });

  it('a chain of nested runs, each started by the previous one, keeps no earlier run', async () => {
    const { cluster, lock, holders } = start();
    const references: WeakRef<object>[] = [];
    const ready = new Promise<void>((resolve) => {
      const work = async ({ signal }: Held): Promise<void> => {
        if (references.push(new WeakRef(signal)) < CALLS) {
          void lock.run(work, REENTRANT);
          return;
        }
        resolve();
        await untilAborted(signal);
      };
      void lock.run(work);
    });
    await cluster.settled(ready);
    await expectCollected(references);
    expect(holders()).toEqual(['a']);
  });

  it('an abort listener that a nested run never removes is collected after the release', async () => {
    const { cluster, lock } = start();
    const references: WeakRef<object>[] = [];
    const work = (held: Held): void => {
      held.signal.addEventListener('abort', () => void held.release());
      if (references.push(new WeakRef(held)) % 2 === 0) throw DECLINED;
    };
    const calls = Array.from({ length: CALLS }, () => lock.run(() => lock.run(work, REENTRANT)));
    await cluster.settled(Promise.allSettled(calls));
    await expectCollected(references);
  });
});
