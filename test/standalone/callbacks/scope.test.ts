import { describe, expect, it } from 'vitest';
import { untilAborted, type Held } from '../../../src/index.ts';
import { BACKENDS, DECLINED, outcomeOf, REENTRANT, start } from './callback-world.ts';

const fenceOf = ({ fence }: Held): bigint => fence;
const untilStopped = ({ signal }: Held): Promise<void> => untilAborted(signal);

describe.each(BACKENDS)('%s', (_, server) => {
  it('a throw aborts the signal before the release, and is no loss', async () => {
    const { lock, finish, process } = start(server);
    const aborts: unknown[] = [];
    const run = lock.run((held) => {
      held.signal.onabort = () => aborts.push(held.valid, held.signal.reason);
      throw DECLINED;
    });
    expect(await finish(outcomeOf(run))).toBe(DECLINED);
    expect(aborts).toMatchObject([true, { code: 'ABORTED', cause: DECLINED }]);
    const ends = process.events.filter(({ type }) => type === 'lost' || type === 'released');
    expect(ends).toMatchObject([{ type: 'released' }]);
  });

  it('a throw aborts nested runs, which keep the lock until they have stopped', async () => {
    const { lock, finish, sleep, holders } = start(server);
    const nested = Promise.withResolvers();
    const work = ({ signal }: Held) => sleep(500).then(() => [signal.aborted, holders()]);
    const run = lock.run(() => {
      nested.resolve(lock.run(() => lock.run(work, REENTRANT), REENTRANT));
      throw DECLINED;
    });
    const results = await finish(Promise.all([outcomeOf(run), nested.promise]));
    expect(results).toEqual([DECLINED, [true, ['a']]]);
  });

  it.each(['returns', 'calls release()'])(
    'a nested run keeps the lock if the outer callback %s',
    { tags: 'long' },
    async (end) => {
      const { cluster, lock, rival, finish, sleep } = start(server);
      const order: string[] = [];
      const work = (held: Held) => sleep(2_000).then(() => order.push(String(held.valid)));
      const outer = lock.run((held) => {
        void outcomeOf(lock.run(work, REENTRANT));
        if (end !== 'returns') void held.release();
      });
      await cluster.settled(outer.then(() => order.push('outer')));
      await finish(rival.run(() => order.push('rival'), { timeout: '10s' }));
      expect(order).toEqual(['outer', 'true', 'rival']);
    },
  );

  it('close() aborts a run that has outlived the outer one, and waits for it', async () => {
    const { cluster, client, process, lock, finish, sleep, holders } = start(server);
    let heldBy: string[] = [];
    const work = async (held: Held): Promise<void> => {
      await untilStopped(held);
      await sleep(20_000);
      heldBy = holders();
    };
    await cluster.settled(lock.run(() => void lock.run(work, REENTRANT)));
    await finish(client.close());
    expect(heldBy).toEqual(['a']);
    expect(process.events.filter(({ type }) => type === 'lost')).toEqual([]);
  });

  it('a run that has outlived the outer one reports the end of the hold', async () => {
    const { lock, finish } = start(server);
    const outer = lock.run(() => [outcomeOf(lock.run(untilStopped, REENTRANT))], { atMost: '1s' });
    expect(await finish(outer.then(([nested]) => nested))).toBe('EXPIRED');
  });

  it.each(['before', 'after'])(
    'the release aborts only the open handles of acquire(), if their signals are read %s it',
    async (when) => {
      const { lock, finish } = start(server);
      const run = lock.run(async () => {
        const handles = [await lock.acquire(REENTRANT), await lock.acquire(REENTRANT)] as const;
        const readers = when === 'before' ? handles.map(({ signal }) => ({ signal })) : handles;
        await handles[1].release();
        return readers;
      });
      const reasons = (await finish(run)).map(({ signal }) => signal.reason as unknown);
      expect(reasons).toMatchObject([{ code: 'LOST' }, undefined]);
    },
  );

  it('after a loss, reentrant calls throw it, also in an abort listener, and others queue', async () => {
    const { lock, finish, process } = start(server);
    const calls: Promise<unknown>[] = [];
    const call = (): void => {
      calls.push(outcomeOf(lock.run(fenceOf, REENTRANT)), outcomeOf(lock.run(fenceOf)));
    };
    const run = lock.run(async (held) => {
      held.signal.onabort = call;
      process.disconnect();
      await untilStopped(held);
      process.reconnect();
      call();
      await Promise.all(calls);
    });
    expect(await finish(outcomeOf(run))).toBe('LOST');
    expect(await Promise.all(calls)).toEqual(['LOST', 'resolved', 'LOST', 'resolved']);
  });

  it('a timer of a callback that has ended queues, although that callback lost its hold', async () => {
    const { lock, finish, sleep } = start(server);
    const later = Promise.withResolvers();
    const work = (held: Held): Promise<void> => {
      later.resolve(sleep(2_000).then(() => lock.run(fenceOf, REENTRANT)));
      return untilStopped(held);
    };
    const calls = [lock.run(work, { atMost: '1s' }), later.promise];
    expect(await finish(Promise.all(calls.map(outcomeOf)))).toEqual(['EXPIRED', 'resolved']);
  });

  describe('a downgrade inside run()', () => {
    it.each(['LOST', 'EXPIRED'])('reports a read lock that ends with %s', async (code) => {
      const { cluster, lock, readWrite, process } = start(server);
      let reason: unknown;
      const work = async (held: Held): Promise<void> => {
        await using reading = await readWrite.downgrade(held);
        if (code === 'LOST') process.disconnect();
        await untilStopped(reading);
        reason = held.signal.reason;
      };
      expect(await cluster.settled(outcomeOf(lock.run(work, { atMost: '30s' })))).toBe(code);
      expect(reason).toMatchObject({ code });
    });

    it('takes the lock from open nested calls', async () => {
      const { lock, readWrite, finish, sleep } = start(server);
      const run = lock.run(async (held) => {
        const nested = outcomeOf(lock.run(() => sleep(500), REENTRANT));
        await sleep(100);
        await using reading = await readWrite.downgrade(held);
        return [await nested, reading.signal.aborted];
      });
      expect(await finish(run)).toEqual(['LOST', false]);
    });

    it.each(['during', 'after'])('leaves no read lock if a branch throws %s it', async (when) => {
      const { lock, readWrite, finish } = start(server);
      const run = lock.run(async (held) => {
        const downgrading = readWrite.downgrade(held);
        if (when === 'after') await downgrading;
        throw DECLINED;
      });
      expect(await finish(outcomeOf(run))).toBe(DECLINED);
    });

    it('can return the read lock, whose caller then has time to stop after a loss', async () => {
      const { cluster, lock, rival, readWrite, process, sleep } = start(server);
      const reading = await cluster.settled(lock.run((held) => readWrite.downgrade(held)));
      const next = rival.run(() => 'rival');
      await cluster.advance('1s');
      expect(reading.valid).toBe(true);
      process.disconnect();
      await cluster.settled(untilStopped(reading));
      process.reconnect();
      void reading.release();
      const stopped = sleep(2_500).then(() => 'stopped');
      expect(await cluster.settled(Promise.race([next, stopped]))).toBe('stopped');
    });
  });
});

it('a reentrant lockAll keeps the enclosing lock while it waits for its other locks', async () => {
  const { cluster, client, lock, finish, holders } = start();
  const busy = await cluster.settled(client.lock('w').acquire());
  const both = client.lockAll(['w', 'x']);
  const { fence, nested } = await cluster.settled(
    lock.run(({ fence }) => ({ fence, nested: both.run(({ fences }) => fences.x, REENTRANT) })),
  );
  await cluster.advance('1s');
  expect(holders()).toEqual(['a']);
  void busy.release();
  expect(await finish(nested)).toBe(fence);
});

it('a restarted shard has stopped the consumers of its earlier tries', async () => {
  const { cluster, client } = start();
  const signals: AbortSignal[] = [];
  const thirdTry = new Promise<boolean[]>((resolve) => {
    void client.shards('queues', { count: 1 }).run(({ signal }) => {
      if (signals.push(signal) < 3) throw DECLINED;
      resolve(signals.map(({ aborted }) => aborted));
    });
  });
  expect(await cluster.settled(thirdTry)).toEqual([true, true, false]);
  await cluster.advance('1s');
  expect(signals[2]?.aborted).toBe(false);
  await cluster.settled(client.close());
  expect(signals[2]?.aborted).toBe(true);
});
