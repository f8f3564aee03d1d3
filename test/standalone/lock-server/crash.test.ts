import { describe, expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import type { Fault } from '../sim/world/network.ts';
import { FAILS, on, FORBIDDEN } from '../support/world/helpers.ts';
import {
  PARTITION,
  ServerWorld,
  acquire,
  withHolder,
  LOCK,
  served,
} from '../support/world/lock-servers.ts';
import { partitionOf } from '../../../src/lock-server/server/messages.ts';

function listIn({ partitionState }: ServerWorld): string | undefined {
  return / clients=(\S*)/.exec(partitionState)?.[1];
}

/** Starts a second server, then disconnects the client and crashes the first server. */
async function disconnectClientAndCrashServer(
  world: ReturnType<typeof served>,
  client: VirtualProcess,
): Promise<void> {
  await world.serveFor('second', 1_500);
  world.cutOff(client);
  world.crash(world.first);
}

describe('after the crash of a lock server', () => {
  it('the new server grants locks as soon as all clients have reconnected', async () => {
    const { world, time, first, b, held } = await withHolder();
    const waiting = acquire(b);
    await world.serveFor('second', 1_500);
    world.crash(first);
    await time.settled(acquire(world.client('c'), 'order-18'), 1_000);
    expect(held.valid).toBe(true);
    await time.settled(held.release());
    await time.settled(waiting, 100);
  });

  it("the new server frees a crashed client's lock 3 s after the client's session is revoked", async () => {
    const { world, time, first, a, b } = await withHolder();
    const next = acquire(b);
    await world.serveFor('second', 1_500);
    a.crash();
    world.crash(first);
    world.revokeSessions(a);
    const revokedAt = time.now;
    await time.settled(next, 4_000);
    expect(time.now - revokedAt).toBeGreaterThanOrEqual(3_000);
  });

  it('a lock never has two holders if the write of the client list is delayed', async () => {
    const { world, time, a, b } = served();
    await time.advance(1_000);
    const late: Fault = { kind: 'late', after: 100, lands: 20_000 };
    world.injectEach(on('first', 'replace', PARTITION), late);
    let held: Awaited<ReturnType<typeof acquire>> | undefined;
    void acquire(a).then((it) => (held = it));
    await disconnectClientAndCrashServer(world, a);
    const next = await time.settled(acquire(b), 30_000);
    expect([next.valid, held?.valid ?? false]).toEqual([true, false]);
  });

  it("a lock never has two holders if an earlier server's write of the client list arrives late", async () => {
    const { world, time, first, a, b } = served();
    const second = await world.serveFor('second', 1_500);
    world.injectOnce(
      ({ process, verb, name }) => process === 'first' && name === PARTITION && verb !== 'get',
      { kind: 'late', after: 100, lands: 4_000 },
    );
    first.handOver();
    await time.advance(1_000);
    const held = await time.settled(acquire(a));
    await time.advance(3_500);
    await world.serveFor('third', 1_500);
    world.cutOff(a);
    world.crash(second);
    await world.untilNext(held, acquire(b));
  });

  it('a lock never has two holders if the holder had earlier released all locks and then acquired again', async () => {
    const { world, time, first, a, b, c } = served();
    await world.acquireAndRelease(acquire(a));
    // Process `a` holds no lock now. A lock request from `b` makes the server rewrite the client list in the
    // partition's Lease.
    await world.acquireAndRelease(acquire(b));
    await world.serveFor('second', 1_500);
    const held = await time.settled(acquire(a));
    world.cutOff(a);
    world.crash(first);
    await world.untilNext(held, acquire(c));
  });

  it("a disconnected client's lock is not granted early, even if the new server crashes too", async () => {
    const { world, time, first, a, b, held } = await withHolder();
    const second = await world.serveFor('second', 1_500);
    world.cutOff(a);
    world.crash(first);
    await time.advance(500);
    await world.serveFor('third', 2_500);
    world.crash(second);
    await world.untilNext(held, acquire(b));
  });

  it("a lock never has two holders, even if the partition's Lease with the client list was deleted", async () => {
    const { world, store, time, a, b, c } = served();
    await time.settled(acquire(b, 'order-18'));
    store.removeByHand(PARTITION);
    const held = await time.settled(acquire(a));
    await disconnectClientAndCrashServer(world, a);
    await world.untilNext(held, acquire(c));
  });
});

const FAULTS: readonly [string, Fault][] = [
  ['rejected by a webhook', { kind: 'refuse', status: 403, message: 'denied by a policy' }],
  ['rejected with 429', { kind: 'refuse', status: 429 }],
  ['not applied, with a 5xx response', FAILS],
  ['applied, with a 5xx response', { kind: 'fail', status: 500, done: true }],
  ['applied, with its response lost', { kind: 'lose-answer', after: 100 }],
  ['applied after a timeout', { kind: 'late', after: 100, lands: 3_000 }],
];

describe('the list of clients in the Lease of a partition', () => {
  it("contains a client from the client's first lock request in that partition until the client closes", async () => {
    const { world, time, a, b } = served();
    await time.settled(acquire(a, 'elsewhere'));
    await time.advance(1_000);
    expect(listIn(world)).toBe('');
    await world.acquireAndRelease(acquire(a));
    await time.settled(acquire(b));
    expect(listIn(world)).toMatch(/^a-[^,]*:\*:\*,b-[^,]*:\*:\*$/);
    await time.settled(a.close());
    await time.advance(2_000);
    expect(listIn(world)).toMatch(/^b-[^,]*:\*:\*$/);
  });

  it('batches the registrations of clients that arrive at the same time', async () => {
    const { world, time } = served();
    await time.advance(1_000);
    const from = world.requests.length;
    const isWrite = on('first', 'replace', PARTITION);
    world.injectEach(isWrite, { kind: 'slow', there: 20, back: 20 });
    const clients = Array.from({ length: 30 }, (_, n) => world.client(`c${n}`));
    const all = clients.map(async (one) => (await acquire(one)).release());
    await time.settled(Promise.all(all), 5_000);
    expect(world.requests.slice(from).filter(isWrite).length).toBeLessThan(10);
  });

  it("is recreated by the partition's new owner if the list is missing", async () => {
    const { world, time, first, held } = await withHolder();
    await world.serveFor('second', 1_500);
    world.removeList();
    world.crash(first);
    await time.advance(5_000);
    expect(listIn(world)).toBeUndefined();
    await time.advance(12_500);
    expect(listIn(world)).toMatch(/^a-[^,]*:\*:\*$/);
    expect(held.valid).toBe(true);
  });

  it.each(FAULTS)('is written again if the write was %s', { tags: 'long' }, async (_, fault) => {
    const { world, time, a, b } = served();
    await time.advance(1_000);
    world.injectOnce(on('first', 'replace', PARTITION), fault);
    const held = await time.settled(acquire(a), 3_000);
    expect(world.requests.some((request) => request.fault)).toBe(true);
    await disconnectClientAndCrashServer(world, a);
    await world.untilNext(held, acquire(b));
  });

  it.each([
    ['of another epoch, with an old list', 'v=1 epoch=7 ttl=12500 by=me clients=x:*:*'],
    ['that cannot be read', 'v=2'],
  ])(
    "is removed after a manual edit replaces the partition's state with an annotation %s",
    async (_, text) => {
      const { world, time, a, b } = served();
      await time.advance(1_000);
      world.partitionState = text;
      const held = await time.settled(acquire(a));
      expect(listIn(world)).toBeUndefined();
      world.partitionState = 'v=1 epoch=7 ttl=12500';
      await disconnectClientAndCrashServer(world, a);
      await world.untilNext(held, acquire(b));
    },
  );
});

it.each([
  ['without a ttl', / ttl=\d+/, ' ttl='],
  ['with a negative ttl', / ttl=\d+/, ' ttl=-5'],
  ['without an epoch', / epoch=\d+/, ' epoch='],
  ['with a malformed client list', /$/, ' clients=,'],
])(
  'a lock never has two holders after a takeover from a partition Lease %s',
  { tags: 'long' },
  async (_, part, damage) => {
    const { world, time, first, a, b, held } = await withHolder({ ttl: 20 });
    first.process.crash();
    world.cutOff(a);
    world.partitionState = world.partitionState.replace(part, damage);
    const second = world.serve('second');
    let isHeldByTwo = false;
    void acquire(b).then(() => (isHeldByTwo = held.valid));
    await time.advance(120_000);
    expect(isHeldByTwo).toBe(false);
    expect(held.valid).toBe(false);
    expect(second.process.events.some(({ type }) => type === 'shard-started')).toBe(true);
  },
);

describe('a lock service that starts for the first time', () => {
  const isCreate = on('server', 'create', PARTITION);

  it.each<[string, Fault]>([
    ...FAULTS,
    ['rejected by a quota', { kind: 'refuse', status: 409, reason: 'Conflict' }],
  ])(
    'grants locks without waiting for previous holders, even if the CREATE of a partition Lease is %s',
    async (_, fault) => {
      const { world, time } = new ServerWorld();
      world.injectOnce(isCreate, fault);
      world.serve('server');
      await time.settled(acquire(world.client('client')), 2_500);
      expect(world.requests.filter(isCreate).length).toBeGreaterThan(1);
    },
  );

  it("grants the locks of other partitions if one partition's Lease cannot be created", async () => {
    const { world, time } = new ServerWorld();
    world.injectEach(isCreate, FORBIDDEN);
    world.serve('server');
    const other = ['a', 'b', 'c'].find((name) => partitionOf(name) !== partitionOf(LOCK));
    await time.settled(acquire(world.client('client'), other), 10_000);
  });
});
