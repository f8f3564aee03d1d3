import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import {
  ServerWorld,
  served,
  withHolder,
  acquire,
  SERVICE,
} from '../support/world/lock-servers.ts';
import { rejection } from '../support/world/helpers.ts';

describe('a client of lock servers', () => {
  it('can hold locks of two different lock services at the same time', async () => {
    const { world, time, a: client } = new ServerWorld();
    world.serve('first');
    world.serve('second', {}, 'users');
    const held: Held[] = [];
    for (const service of ['orders', 'users']) {
      held.push(await time.settled(client.server(service).lock('a').acquire()));
    }
    world.breakAll(client);
    await time.advance(60_000);
    expect(held.map(({ valid }) => valid)).toEqual([true, true]);
  });

  it('closes while the API server cannot be reached', async () => {
    const { time, a: client } = new ServerWorld();
    client.host.cut = true;
    const refused = rejection(acquire(client));
    await time.advance(1_000);
    await time.settled(client.close(), 30_000);
    expect(await refused).toMatchObject({ code: 'CLOSED' });
  });

  it('resolves a pending release() on close() if the server is unreachable, and reports it as unconfirmed', async () => {
    const { world, time, a, held } = await withHolder();
    world.cutOff(a);
    await time.advance(5_000);
    const released = held.release();
    await time.settled(a.close());
    await time.settled(released);
    expect(a.eventsOf('released')).toMatchObject([{ confirmed: false }]);
  });

  it(
    'completes all of 6,000 acquire() calls made before a server starts, and at least 5,000 succeed',
    { tags: 'long' },
    async () => {
      const { world, time, a: client } = new ServerWorld();
      const lock = client.server('orders').lock('a');
      let refused = 0;
      let granted = 0;
      for (let n = 0; n < 6_000; n += 1) {
        lock.acquire().then(
          (held) => {
            granted += 1;
            return held.release();
          },
          () => (refused += 1),
        );
      }
      await time.advance(1_000);
      await world.serveFor('server', 60_000);
      expect(granted + refused).toBe(6_000);
      expect(granted).toBeGreaterThanOrEqual(5_000);
    },
  );

  it('gets PERMITS_DISAGREE for a lock with the name of a semaphore, even on its first request', async () => {
    const { time, a, b } = served();
    await time.settled(a.server(SERVICE).semaphore('slots', { permits: 1 }).acquire());
    const lock = b.server(SERVICE).lock('slots');
    const refused = { code: 'PERMITS_DISAGREE' };
    for (let call = 0; call < 2; call += 1) {
      expect(await rejection(time.settled(lock.acquire()))).toMatchObject(refused);
    }
  });

  it('keeps locks after a reconnect even if JSON escaping makes their names much longer', async () => {
    const { world, time, a: client } = new ServerWorld();
    world.serve('server');
    const names = Array.from({ length: 300 }, (_, n) => `${'\u0001'.repeat(1_000)} ${n}`);
    const acquired = names.map((name) => acquire(client, name));
    const held = await time.settled(Promise.all(acquired));
    world.breakAll(client);
    await time.advance(60_000);
    expect(held.filter(({ valid }) => !valid)).toHaveLength(0);
  });

  it('given close() during a downgrade, never holds the read lock while the next writer has the lock', async () => {
    const { world, time } = new ServerWorld();
    world.serve('server');
    const [client, other] = [world.process('client'), world.process('other')];
    const both = client.server('orders').readWriteLock('table');
    const writing = await time.settled(both.write.acquire());
    let next: Held | undefined;
    void acquire(other, 'table').then((it) => (next = it));
    await time.advance(1_000);
    let reading: Held | undefined;
    const seen = both.downgrade(writing).then((it) => (reading = it));
    time.afterStep(() => {
      if (next && reading?.valid) throw new Error('two hold it');
    });
    const closing = client.close();
    await time.settled(seen);
    await time.settled(closing);
    expect(reading?.signal.reason).toMatchObject({ code: 'CLOSED' });
    await time.advance(1_000);
    expect(next?.valid).toBe(true);
  });

  it('reconnects if the server does not complete the protocol handshake', async () => {
    const { world, time, a: client } = new ServerWorld();
    world.serve('server');
    const acquired = acquire(client);
    const open = (): readonly { hold(duration: number): void }[] =>
      world.connections.openOf(client.host);
    await time.runUntil(() => open().length > 0, 10_000);
    // Let the connection open, then block everything that is sent over it.
    await time.advance(3);
    for (const connection of open()) connection.hold(60_000);
    expect((await time.settled(acquired, 8_000)).valid).toBe(true);
  });

  it('keeps its connection across short pauses of its process', async () => {
    const { world, time } = new ServerWorld();
    world.serve('server');
    const client = world.process('client', { ttl: 60 });
    await time.settled(acquire(client));
    const [before] = world.connections.openOf(client.host);
    world.latency = () => 300;
    for (let pauses = 0; pauses < 3; pauses += 1) {
      await world.pauseFor(client, 3_300);
      // Run for 200 ms, which is less than the latency of 300 ms. The client sends its overdue heartbeat now, and reads
      // the response only after its next pause.
      await time.advance(200);
    }
    expect(world.connections.openOf(client.host)[0] === before).toBe(true);
  });

  it('names the unreachable API server as the cause when tryAcquire() fails', async () => {
    const { time, a: client } = new ServerWorld();
    client.host.cut = true;
    const trying = client.server('orders').lock('a').tryAcquire();
    await expect(time.settled(trying)).rejects.toThrow(/from the API server/);
  });

  it(
    'skips a lock server whose advertised address is malformed, and reports it once',
    { tags: 'long' },
    async () => {
      const { world, store, time } = new ServerWorld();
      const members = `${SERVICE}.server.members`;
      await world.serveFor('server', 5_000);
      const annotations = store.peek(members)?.metadata.annotations ?? {};
      const [key, entry] = Object.entries(annotations).find(([name]) =>
        name.startsWith('holder.leasehold.dev/'),
      ) ?? ['', ''];
      // Add fake servers with malformed addresses. The fake servers reuse the real server's session, so nothing removes
      // them as dead.
      const others = [
        '"[orders-0:7118]:7118"',
        '"[[fd00::7]]:7118"',
        '"10.0.0.1:99999"',
        '""',
        '7',
        'null',
        '"\\u0000:1"',
      ].map((address, n): [string, string] => [
        // These annotation keys sort before the key of the real server, so the client sees the malformed entries first.
        `holder.leasehold.dev/00000000-${n + 1}`,
        entry.replace(/ data=[^ ]*/, ` data={"address":${address},"key":"k"}`),
      ]);
      const garbled: [string, string][] = [
        ['holder.leasehold.dev/00000001-1', entry.replace(/ data=[^ ]*/, ' data={{{')],
        ['holder.leasehold.dev/00000001-2', 'garbled'],
      ];
      expect(key > 'holder.leasehold.dev/00000001-2').toBe(true);
      store.editByHand(members, { annotations: Object.fromEntries([...others, ...garbled]) });
      const user = world.process('client', { ttl: 60 });
      expect((await time.settled(acquire(user), 5_000)).valid).toBe(true);
      await time.advance(600_000);
      const told = user.events.filter(({ type }) => type === 'unreadable');
      expect(told).toHaveLength(others.length + 1);
      expect(told[0]).toMatchObject({
        lease: members,
        detail: expect.stringMatching(/--advertise/) as string,
      });
    },
  );
});
