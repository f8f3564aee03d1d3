import { test } from 'vitest';
import { LIMITS } from '../../../src/lock-server/server/serve.ts';
import { PARTITION_ANNOTATION } from '../../../src/lock-server/server/partition-term.ts';
import { expectSeries, testAlerts } from './alerts.ts';
import { LockServerWorld, type MonitoredServer } from './lock-server-world.ts';

interface AlertFixture {
  readonly world: LockServerWorld;
  readonly servers: readonly [MonitoredServer, MonitoredServer];
}

async function start(): Promise<AlertFixture> {
  const world = new LockServerWorld();
  const servers = [world.server('server-a'), world.server('server-b')] as const;
  await world.advance(2);
  return { world, servers };
}

/** An application acquires a lock and then requests it `times` more times. */
async function requestAgain({ world: { cluster } }: AlertFixture, times: number): Promise<void> {
  const lock = cluster.process('app').leasehold.server('orders').lock('order-17');
  await cluster.settled(lock.acquire());
  for (let time = 0; time < times; time += 1) lock.acquire().catch(() => undefined);
}

/** Lets an application acquire a lock, and then cuts its network for the given number of seconds. */
async function disconnectHolder(scene: AlertFixture, seconds: number): Promise<void> {
  const { cluster } = scene.world;
  const app = cluster.process('cut');
  await cluster.settled(app.leasehold.server('orders').lock('order-17').acquire());
  app.disconnect();
  await cluster.advance(seconds * 1_000);
  app.reconnect();
}

const labels = { namespace: 'shop', server: 'orders' };

testAlerts('operator.enabled=false,lockServers[0].name=orders', 'shop', start, {
  LeaseholdServerAbsent: {
    fault: ({ servers }) => {
      for (const server of servers) server.crash();
    },
    within: 4,
    harmless: ({ servers: [server] }) => {
      server.crash();
    },
    labels: { ...labels, severity: 'critical' },
    summary: 'No lock server orders runs in shop',
  },
  LeaseholdServerUnowned: {
    fault: ({ world, servers: [server] }) => {
      for (const { metadata } of world.cluster.handler.store.list('leases')) {
        const { annotations = {} } = metadata;
        if (PARTITION_ANNOTATION in annotations) {
          Object.assign(annotations, { [PARTITION_ANNOTATION]: 'garbled' });
        }
      }
      server.crash();
    },
    within: 4,
    harmless: ({ world, servers: [server] }) => {
      server.crash();
      world.server('server-c');
    },
    labels: { ...labels, severity: 'critical' },
    summary: 'of 16 partitions of lock server orders in shop have no owner',
  },
  LeaseholdServerRecovering: {
    // Crash a lock server, and disconnect a client that holds locks in all partitions. The servers that take over grant
    // no locks until that client has timed out. That takes minutes, because the crashed server has a long TTL.
    fault: async ({ world }) => {
      const slow = world.server('server-c', '120s');
      await world.advance(2);
      const app = world.cluster.process('app');
      const locks = Array.from({ length: 100 }, (_, n) => `order-${n}`);
      const server = app.leasehold.server('orders');
      await world.cluster.settled(Promise.all(locks.map((name) => server.lock(name).acquire())));
      slow.crash();
      app.disconnect();
      await world.advance(2);
    },
    within: 9,
    harmless: ({ servers: [server] }) => {
      server.crash();
    },
    labels: { ...labels, severity: 'warning' },
    summary: 'of 16 partitions of lock server orders in shop are still recovering after a failover',
  },
  LeaseholdServerLocksLost: {
    fault: (scene) => disconnectHolder(scene, 30),
    within: 1,
    harmless: (scene) => disconnectHolder(scene, 5),
    labels: { ...labels, severity: 'warning' },
    summary:
      '1 locks of lock server orders in shop were taken from processes that stopped sending heartbeats',
  },
  LeaseholdServerRefuses: {
    fault: (scene) => requestAgain(scene, LIMITS.ofClient),
    within: 3,
    harmless: (scene) => requestAgain(scene, LIMITS.ofClient - 1),
    labels: { ...labels, severity: 'warning' },
    summary: 'Lock server orders in shop refuses requests or connections',
  },
  LeaseholdServerBusy: {
    fault: ({ servers: [server] }) => {
      server.load = 0.95;
    },
    within: 16,
    harmless: async ({ world, servers: [server] }) => {
      server.load = 0.95;
      await world.advance(5);
      server.load = 0.7;
    },
    labels: { ...labels, severity: 'warning' },
    summary: 'A lock server orders in shop is busy for 95% of the time',
  },
});

test('every panel of the lock server dashboard returns data', async () => {
  const scene = await start();
  await requestAgain(scene, 1);
  await scene.world.advance(3);
  await expectSeries('lock-server-dashboard.json', scene.world);
});
