import { describe, expect, it, vi } from 'vitest';
import { untilAborted, type Leasehold, type TryResult } from '../../../src/index.ts';
import { BACKENDS, DECLINED, outcomeOf, REENTRANT, start } from '../callbacks/callback-world.ts';

interface Target {
  tryRun(
    work: (held: { readonly signal: AbortSignal }) => unknown,
    options?: { atMost?: string },
  ): Promise<TryResult<unknown> | undefined>;
  acquire(): Promise<unknown>;
}

const ONE = { permits: 1 };

describe.each<[string, (client: Leasehold) => Target, string?]>([
  ['a lock', (client) => client.lock('x')],
  ['a semaphore', (client) => client.semaphore('x', ONE)],
  ['lockAll', (client) => client.lockAll(['w', 'x'])],
  ['a lock on a lock server', (client) => client.server('orders').lock('x'), 'orders'],
  [
    'a semaphore on a lock server',
    (client) => client.server('orders').semaphore('x', ONE),
    'orders',
  ],
])('tryRun() of %s', (_, targetOf, server) => {
  it('runs the work under the lock, and wraps its result', async () => {
    const { client, holders, finish } = start(server);
    expect(await finish(targetOf(client).tryRun(holders))).toEqual({ value: ['a'] });
    expect(await finish(targetOf(client).tryRun(() => undefined))).toEqual({ value: undefined });
  });

  it('skips the work if the lock is taken', async () => {
    const { cluster, client } = start(server);
    await cluster.settled(targetOf(cluster.process('holder').leasehold).acquire());
    const work = vi.fn();
    expect(await cluster.settled(targetOf(client).tryRun(work))).toBeUndefined();
    expect(work).not.toHaveBeenCalled();
  });

  it('rejects in an outage', async () => {
    const { cluster, process, client } = start(server);
    await cluster.settled(targetOf(client).tryRun(() => undefined));
    process.disconnect();
    const outcome = outcomeOf(targetOf(client).tryRun(() => undefined));
    expect(await cluster.settled(outcome)).toBe(server ? 'SERVER_UNREACHABLE' : 'API_UNREACHABLE');
  });

  it('releases the lock if the work throws', async () => {
    const { client, finish } = start(server);
    const failing = targetOf(client).tryRun(() => Promise.reject(DECLINED));
    expect(await finish(outcomeOf(failing))).toBe(DECLINED);
  });

  it('rejects after atMost', async () => {
    const { client, finish } = start(server);
    const hanging = targetOf(client).tryRun(({ signal }) => untilAborted(signal), { atMost: '2s' });
    expect(await finish(outcomeOf(hanging))).toBe('EXPIRED');
  });

  it('keeps the lock in close() until the work has stopped', async () => {
    const { client, holders, sleep, finish } = start(server);
    const closing = targetOf(client).tryRun(async () => {
      void client.close();
      await sleep(3_000);
      return holders();
    });
    expect(await finish(closing)).toEqual({ value: ['a'] });
  });
});

it('tryRun() of lockAll keeps no lock if one of them is taken', async () => {
  const { cluster, client, rival } = start();
  await cluster.settled(rival.acquire());
  expect(await cluster.settled(client.lockAll(['w', 'x']).tryRun(vi.fn()))).toBeUndefined();
  expect(cluster.holders('w')).toEqual([]);
});

it('a reentrant tryRun() of lockAll keeps the enclosing lock until it ends', async () => {
  const { client, lock, holders, sleep, finish } = start();
  const work = () => sleep(3_000).then(holders);
  const outer = lock.run(() => [client.lockAll(['w', 'x']).tryRun(work, REENTRANT)]);
  expect(await finish(outer.then(([nested]) => nested))).toEqual({ value: ['a'] });
});

describe.each(BACKENDS)('a nested tryRun() of a lock %s', (_, server) => {
  it('fails with REENTRANT', async () => {
    const { lock, finish } = start(server);
    expect(await finish(lock.run(() => outcomeOf(lock.tryRun(vi.fn()))))).toBe('REENTRANT');
  });

  it('keeps the enclosing lock until it ends, if it is reentrant', async () => {
    const { lock, holders, sleep, finish } = start(server);
    const outer = lock.run(() => [lock.tryRun(() => sleep(3_000).then(holders), REENTRANT)]);
    expect(await finish(outer.then(([nested]) => nested))).toEqual({ value: ['a'] });
  });
});
