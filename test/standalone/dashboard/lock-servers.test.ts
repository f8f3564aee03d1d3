import { describe, expect, it } from 'vitest';
import { LockServerQueries } from '../../../src/dashboard/server/lock-server-queries.ts';
import { keyOf, type ServicePods } from '../../../src/dashboard/shared/messages.ts';
import { rowsOf } from '../../../src/dashboard/server/rows.ts';
import { servedSubject } from '../../../src/dashboard/server/subjects.ts';
import { podsIn, type Pod } from '../../../src/diagnosis/server-pods.ts';
import { EMPTY_POD_CONTEXT } from '../../../src/dashboard/server/pod-context.ts';
import { findProblems } from '../../../src/dashboard/server/problems.ts';
import { ViewModel } from '../../../src/dashboard/server/view-model.ts';
import { EMBEDDED_SERVER } from '../../../src/diagnosis/lock-servers.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { LeaseholdError } from '../../../src/index.ts';
import type { AdminQuery } from '../../../src/lock-server/server/messages.ts';
import { membersOf, serviceNames } from '../../../src/lock-server/server/service-names.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import {
  AT,
  ago,
  entry,
  lease,
  lock,
  snapshotOf,
  session as sessionLease,
} from '../support/leases.ts';

/** Builds the Leases of a lock service that has a single server process. That process owns all partitions. */
function serving(name: string): Lease[] {
  const session = `${name}-0-0a`;
  const { service, shards } = serviceNames(name);
  const parts = Array.from({ length: 16 }, (_, number) => `${shards}.shard-${number}`);
  return [
    sessionLease(session),
    lease(service, {
      labels: { 'leasehold.dev/role': 'server' },
      annotations: { 'leasehold.dev/name': name },
    }),
    ...[membersOf(name), ...parts].map((one) =>
      lock(leaseName(one).lease, { 'holder/0a-1': entry(session, { mode: 'shared' }) }),
    ),
  ];
}

describe('the Pod status of a lock server', () => {
  const pod = (name: string, status: NonNullable<Pod['status']>): Pod => ({
    metadata: { name },
    status,
  });

  it('has the desired replicas, the last termination, and the reason why a Pod does not start', () => {
    const killed = { reason: 'OOMKilled', exitCode: 137, finishedAt: '2026-01-01T12:00:00Z' };
    const earlier = { reason: 'Error', exitCode: 1, finishedAt: '2026-01-01T11:00:00Z' };
    const pods = [
      pod('orders-a', { containerStatuses: [{ lastState: { terminated: earlier } }] }),
      pod('orders-b', { containerStatuses: [{ lastState: { terminated: killed } }] }),
      pod('orders-c', {
        conditions: [{ type: 'PodScheduled', status: 'False', message: 'Insufficient memory.' }],
      }),
    ];
    expect(podsIn([{ spec: { replicas: 3 } }], pods)).toEqual({
      expected: 3,
      ended: {
        pod: 'orders-b',
        why: 'OOMKilled, exit code 137',
        at: Date.parse(killed.finishedAt),
      },
      stuck: { pod: 'orders-c', why: 'Insufficient memory' },
    });
  });

  it('is empty if the Deployment cannot be read and the Pods start normally', () => {
    const waiting = { reason: 'ContainerCreating' };
    const starting = pod('orders-a', { containerStatuses: [{ state: { waiting } }] });
    expect(podsIn([], [starting])).toEqual({ expected: null, ended: null, stuck: null });
  });

  it("appears in the server's row and in the problem list", () => {
    const snapshot = snapshotOf(...serving('orders'));
    const key = keyOf({ kind: 'server', namespace: 'ns', lease: 'orders.server' });
    const stuck = { pod: 'orders-c', why: 'ImagePullBackOff' };
    const pods = new Map<string, ServicePods>([[key, { expected: 3, ended: null, stuck }]]);
    const rowOf = (known?: typeof pods) =>
      rowsOf(snapshot, known).find(({ kind }) => kind === 'server');
    expect(rowOf()).toMatchObject({ who: '1 server', state: 'one server' });
    expect(rowOf(pods)).toMatchObject({ who: '1 of 3 servers', state: 'one server' });
    const known = { ...EMPTY_POD_CONTEXT, pods };
    expect(findProblems(snapshot, known)).toMatchObject([
      {
        sentence:
          '1 of 3 servers is running. If it stops, locks are unavailable until another server starts. Pod orders-c does not start: ImagePullBackOff.',
      },
    ]);
  });
});

describe('a new lock server without partitions', () => {
  const creationTimestamp = ago(1);
  const leases = serving('orders').map((one) => ({
    ...one,
    metadata: { ...one.metadata, creationTimestamp },
  }));
  const starting = leases.slice(0, 3);
  const statesAt = (model: ViewModel, ms: number, all: readonly Lease[]) => {
    model.updateProblems(new Snapshot(all.map(factsOf), AT + ms), EMPTY_POD_CONTEXT);
    return model.problems.map(({ state }) => state);
  };

  it('is no problem, and so is never resolved, if it gets them within seconds', () => {
    const model = new ViewModel();
    const embedded = leases.map((one, index) =>
      index === 0 ? { ...one, spec: { ...one.spec, holderIdentity: EMBEDDED_SERVER } } : one,
    );
    expect(statesAt(model, 0, starting)).toEqual([]);
    expect(statesAt(model, 1_000, embedded)).toEqual([]);
  });

  it('is a problem if that lasts', () => {
    const model = new ViewModel();
    statesAt(model, 0, starting);
    expect(statesAt(model, 5_000, starting)).toEqual(['partial']);
  });
});

describe('a lock on a lock server', () => {
  const held = { session: 'ship-0-0b', id: 7, mode: 'exclusive', weight: 1, of: 1 };
  const lockInfo = {
    lock: 'order-17',
    holders: [{ ...held, data: null, fence: '5', asked: null, since: AT - 60_000 }],
    holding: 1,
    weight: 1,
    queue: [],
    waiting: 250,
  };

  /** Sets up two lock servers in virtual time. Only the server `orders` responds. */
  function setUp() {
    const queries: AdminQuery[] = [];
    const time = new VirtualTime();
    const state = { open: 0, ended: 0 };
    const server = (name: string) => ({
      reach: () => Promise.resolve({ servers: [], partitions: [3] }),
      query(question: AdminQuery) {
        queries.push(question);
        if (name !== 'orders') {
          return Promise.reject(new LeaseholdError('SERVER_UNREACHABLE', `${name} is away`));
        }
        return Promise.resolve({ lock: question.name === 'order-17' ? lockInfo : null });
      },
    });
    const connect = () => {
      state.open += 1;
      return Promise.resolve({ server, close: () => Promise.resolve(void (state.ended += 1)) });
    };
    const servers = new LockServerQueries(
      { clock: new VirtualHost(time) } as never,
      () => snapshotOf(...serving('orders'), ...serving('users')),
      connect as never,
    );
    return { servers, asked: queries, state, time };
  }

  it('is found by name, even if another server is unreachable', async () => {
    const { rows, problems } = await setUp().servers.find(['order-17', 'timeout']);
    expect(rows).toMatchObject([
      { kind: 'served', name: 'order-17', lease: 'orders/order-17', waiting: 250 },
    ]);
    expect(problems).toEqual(['users is away']);
  });

  it('has a page that shows the holder', async () => {
    const { servers } = setUp();
    const page = (name: string, server = 'orders') =>
      servers.page(servedSubject('ns', server, name));
    expect(await page('order-17')).toMatchObject({
      view: {
        holders: [{ session: 'ship-0-0b', fencingToken: '5' }],
        waiting: 250,
        server: 'orders',
      },
    });
    expect(await page('order-18')).toEqual({ served: {} });
    expect(await page('order-17', 'users')).toMatchObject({ served: { problem: 'users is away' } });
    expect(await page('order-17', 'none')).toMatchObject({
      served: { problem: 'lock server none is not running' },
    });
  });

  it('is queried at most once per second for all browser tabs, and the idle connection is closed', async () => {
    const { servers, asked: queries, state, time } = setUp();
    const look = () => servers.page(servedSubject('ns', 'orders', 'order-17'));
    await Promise.all([look(), look()]);
    await look();
    expect(queries).toHaveLength(1);
    await time.advance(1_000);
    await look();
    expect(queries).toHaveLength(2);
    await time.advance(59_000);
    expect(state).toMatchObject({ open: 1, ended: 0 });
    await time.advance(1_000);
    await servers.close();
    expect(state).toMatchObject({ open: 1, ended: 1 });
  });
});
