import { expect, it } from 'vitest';
import { unreserve } from '../../../src/admin/commands/reserve/unreserve.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { resize, resumptionOf } from '../../../src/primitives/lock/resize.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { Sidecar } from '../../../src/sidecar/sidecar.ts';
import { readRequest } from '../../../src/sidecar/request.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { must } from '../support/world/helpers.ts';
import { readFixture, RestoredWorld, type Fixture } from './fixture.ts';

it('a stored lock keeps its encoded name, metadata, queue and lock-delay', async () => {
  const world = await RestoredWorld.open('locks');
  const lock = world.client.lock('Invoices 2026');
  expect(await world.settled(lock.status())).toMatchObject({
    holders: [{ process: 'old', metadata: { order: 7 } }],
    queue: [{ process: 'waiter' }],
  });
  const [held, seconds] = await world.timed(lock.acquire());
  expect(seconds).toBeGreaterThanOrEqual(15 + 30);
  expect(held.fence).toBeGreaterThan(world.storedToken('lock'));
});

it('stored permits count until their holder is dead', async () => {
  const world = await RestoredWorld.open('locks');
  const pool = world.client.semaphore('pool', { permits: 3 });
  expect((await world.timed(pool.acquire()))[1]).toBeLessThan(1);
  const [held, seconds] = await world.timed(pool.acquire());
  expect(seconds).toBeGreaterThanOrEqual(15);
  expect(held.fence).toBeGreaterThan(world.storedToken('pool'));
});

it('a stored reader admits readers, and excludes writers until it is dead', async () => {
  const world = await RestoredWorld.open('locks');
  const book = world.client.readWriteLock('book');
  expect((await world.timed(book.read.run(() => undefined)))[1]).toBeLessThan(1);
  const [held, seconds] = await world.timed(book.write.acquire());
  expect(seconds).toBeGreaterThanOrEqual(15);
  expect(held.fence).toBeGreaterThan(world.storedToken('book'));
});

it('a resized semaphore keeps its stored limit', async () => {
  const world = await RestoredWorld.open('resized-semaphore');
  const pool = world.client.semaphore('pool', { permits: 2 });
  for (let held = 0; held < 5; held += 1) await world.settled(pool.acquire());
  expect((await world.settled(pool.status())).permits).toEqual({ held: 5, limit: 5 });
});

it('a paused semaphore names who has paused it, and gets its earlier resize back', async () => {
  const world = await RestoredWorld.open('paused-semaphore');
  const pool = world.client.semaphore('pool', { permits: 2 });
  expect(await world.settled(pool.tryAcquire())).toBeUndefined();
  const record = parseRecord(must(world.lease('pool')));
  expect(record.pause?.by).toBe('alice');
  const { requests, host } = world.process('resume', '');
  const context = { api: leaseApi(requests, 'default', 1_000), clock: host };
  const { snapshot, permits } = resumptionOf('pool', record);
  await world.settled(resize(context, snapshot, permits));
  for (let held = 0; held < 5; held += 1) await world.settled(pool.acquire());
  expect((await world.settled(pool.status())).permits).toEqual({ held: 5, limit: 5 });
});

it.each([
  ['front-labels', 'front.leasehold.dev/', 4],
  ['arrival-marks', 'leasehold-arrival-', 10],
])('a queue with %s passes on, and its Lease is deleted at the end', async (name, key, waiting) => {
  const world = await RestoredWorld.open(name);
  expect(JSON.stringify(world.lease('busy'))).toContain(key);
  const lock = world.client.lock('busy');
  expect(await world.settled(lock.status())).toMatchObject({ holding: 1, waiting });
  const [fence, seconds] = await world.timed(lock.run((held) => held.fence));
  expect(seconds).toBeGreaterThanOrEqual(15);
  expect(fence).toBeGreaterThan(world.storedToken('busy'));
  await world.idle();
  expect(world.lease('busy')).toBeUndefined();
});

it('a session with its own timing and an unknown container keeps its lock for its TTL', async () => {
  const world = await RestoredWorld.open('timing');
  await world.operate();
  const [held, seconds] = await world.timed(world.client.lock('x').acquire());
  expect(seconds).toBeGreaterThanOrEqual(60);
  expect(held.fence).toBeGreaterThan(world.storedToken('x'));
});

it('a stored end keeps a lock for its extension, and no longer', async () => {
  const world = await RestoredWorld.open('stated-end');
  const [held, seconds] = await world.timed(world.client.lock('x').acquire());
  expect(seconds).toBeGreaterThanOrEqual(60);
  expect(seconds).toBeLessThan(70);
  expect(held.fence).toBeGreaterThan(world.storedToken('x'));
});

it('a stored reservation holds its lock until unreserve ends it', async () => {
  const world = await RestoredWorld.open('reservation');
  await world.operate();
  const lock = world.client.lock('prod');
  const waiting = lock.acquire();
  await world.time.advance(600_000);
  const fence = String(world.storedToken('prod'));
  expect((await world.settled(lock.status())).holders).toMatchObject([
    { fence, reservation: { owner: 'pipeline-7', reason: 'release 7' } },
  ]);
  const { requests, host } = world.process('unreserve', '');
  const context = { api: leaseApi(requests, 'default', 1_000), clock: host };
  await world.settled(unreserve(context, 'prod', 'pipeline-7'));
  expect((await world.settled(waiting)).fence).toBeGreaterThan(BigInt(fence));
});

it('a stored atLeast keeps its lock from the sidecar until it has passed', async () => {
  const world = await RestoredWorld.open('at-least');
  const sidecar = new Sidecar(world.client, () => undefined);
  const acquire = () => {
    const request = readRequest('POST', '/locks/report?wait=0&atLeast=0', '');
    const context = { arrivedAt: world.time.now, gone: new AbortController().signal };
    return world.settled(Promise.resolve(sidecar.handle(request, context)));
  };
  await world.time.advance(290_000);
  await expect(acquire()).rejects.toThrow('still reserved');
  await world.time.advance(20_000);
  expect(await acquire()).toMatchObject({ status: 200 });
});

it.each(['lock-server', 'lock-server-clients'])(
  'a lock server takes over the partitions of the fixture %s after the TTL of their clients',
  async (name) => {
    const { store, tokens } = readFixture(name) as Fixture;
    await using cluster = new TestCluster({ initialResourceVersion: String(store.revision) });
    for (const lease of must(store.objects.leases)) cluster.handler.store.put('leases', lease);
    cluster.server('orders');
    const acquiring = cluster.process('new').leasehold.server('orders').lock('x').acquire();
    await cluster.advance('12s');
    expect(cluster.holders('x', { server: 'orders' })).toEqual([]);
    expect((await cluster.settled(acquiring)).fence).toBeGreaterThan(BigInt(must(tokens.x)));
  },
);
