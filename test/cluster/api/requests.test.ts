import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { ApiRequestError } from '../../../harness/cluster/client.ts';
import type { RequestCounts } from '../../../harness/cluster/metrics.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import {
  client,
  countLeaseRequests,
  inBatches,
  leaseNames,
  leasePath,
  readLease,
  until,
  type Client,
} from '../../../harness/cluster/helpers.ts';

const resource = 'leases';
let cluster: Cluster;
let namespace: string;

/** Uses a dedicated cluster, because the API server's metrics count the requests of all clients. */
beforeAll(async () => {
  cluster = await startCluster();
  namespace = await cluster.createNamespace();
});

afterAll(async () => {
  await cluster.stop();
});

function count(counts: RequestCounts, verb: string, code?: string): number {
  return counts.total({ resource, verb, ...(code === undefined ? {} : { code }) });
}

interface WriteHistory {
  /** Resolves when the event types received so far satisfy the predicate. */
  until(satisfies: (types: readonly string[]) => boolean): Promise<void>;
  stop(): Promise<string[]>;
}

/** Watches one Lease from now on. Each successful write produces one event. */
async function watchWrites(
  access: ClusterAccess,
  inNamespace: string,
  name: string,
): Promise<WriteHistory> {
  const version = (await readLease(access, inNamespace, name))?.metadata.resourceVersion ?? '';
  const stopping = new AbortController();
  const query = `?fieldSelector=metadata.name%3D${name}&resourceVersion=${version}`;
  const events = await access.watch(leasePath(inNamespace) + query, stopping.signal);
  const types: string[] = [];
  const following = (async () => {
    for await (const { type } of events) types.push(type);
  })();
  return {
    until: async (satisfies) => {
      await until(() => Promise.resolve(types), satisfies);
    },
    stop: async () => {
      stopping.abort();
      await following;
      return types;
    },
  };
}

/** The number of Lease watches that are open on the API server. */
async function watches(): Promise<number> {
  const line = /^apiserver_longrunning_requests\{([^}]*)\} (\S+)$/gm;
  return [...(await cluster.metrics()).matchAll(line)]
    .filter(([, labels = '']) => /resource="leases"/.test(labels) && /verb="WATCH"/.test(labels))
    .reduce((sum, [, , value]) => sum + Number(value), 0);
}

/**
 * Returns how many extra reads `watchCount` new watches cause. That is 0 if the API server supports
 * `sendInitialEvents`. Otherwise each watch needs one read, and the client's first, rejected try of `sendInitialEvents`
 * counts as one more.
 */
async function readsFor(watchCount: number): Promise<number> {
  const stopping = new AbortController();
  const query =
    '?sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true';
  try {
    const events = await cluster.watch(leasePath(namespace) + query, stopping.signal);
    for await (const { type } of events) return type === 'ERROR' ? watchCount + 1 : 0;
  } catch (error) {
    if (!(error instanceof ApiRequestError)) throw error;
  } finally {
    stopping.abort();
  }
  return watchCount + 1;
}

/** The number of established connections from this process to the API server. */
function connections(access: ClusterAccess): number {
  const port = Number(new URL(access.url).port).toString(16).toUpperCase().padStart(4, '0');
  const own = new Set(
    readdirSync('/proc/self/fd').map((fd) => {
      try {
        return /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/self/fd/${fd}`))?.[1];
      } catch {
        return undefined;
      }
    }),
  );
  const established = '01';
  const lines = readFileSync('/proc/self/net/tcp', 'utf8').split('\n').slice(1);
  return lines.filter((line) => {
    const fields = line.trim().split(/\s+/);
    return fields[3] === established && fields[2]?.endsWith(`:${port}`) && own.has(fields[9]);
  }).length;
}

async function queued(lock: string): Promise<void> {
  await until(
    () => readLease(cluster, namespace, lock),
    (lease) =>
      Object.keys(lease?.metadata.annotations ?? {}).some((key) => key.startsWith('queue.')),
  );
}

describe('requests, counted by the API server', () => {
  let a: Client;
  let b: Client;

  beforeAll(async () => {
    [a, b] = await Promise.all([
      client(cluster, namespace, { identity: 'a' }),
      client(cluster, namespace, { identity: 'b' }),
    ]);
    for (const { leasehold } of [a, b]) await (await leasehold.lock('first').acquire()).release();
  });

  afterAll(async () => {
    await Promise.all([a.leasehold.close(), b.leasehold.close()]);
    expect(await leaseNames(cluster, namespace)).toEqual([]);
  });

  it('acquiring and releasing a free lock takes two writes and no read', async () => {
    const cycles = 50;
    const lock = a.leasehold.lock('free');
    const { counts, readsOfServer } = await countLeaseRequests(
      cluster,
      async () => {
        for (let cycle = 0; cycle < cycles; cycle += 1) await (await lock.acquire()).release();
      },
      (seen) => count(seen, 'DELETE', '200') >= cycles,
    );
    expect(count(counts, 'POST', '201')).toBe(cycles);
    expect(count(counts, 'DELETE', '200')).toBe(cycles);
    for (const verb of ['LIST', 'WATCH', 'PATCH']) expect(count(counts, verb)).toBe(0);
    expect(count(counts, 'GET')).toBeLessThanOrEqual(readsOfServer);
  });

  it.each([
    // A holder starts to watch its lock after one second. Before that it does not know about waiters, so its first
    // release request gets a conflict.
    ['with a long hold', true],
    ['with a short hold', false],
  ])('a contended lock %s takes one write to enqueue and one to grant', async (what, isLong) => {
    const name = what.replaceAll(' ', '-');
    const refusedDeletes = isLong ? 0 : 1;
    const watchesBefore = await watches();
    const held = await a.leasehold.lock(name).acquire();
    const history = await watchWrites(cluster, namespace, name);
    const { counts, readsOfServer } = await countLeaseRequests(
      cluster,
      async () => {
        const waiting = b.leasehold.lock(name).acquire();
        await history.until((types) => types.length === 1);
        // Wait for four new watches: this test and the holder each watch the lock, and the waiter watches both the lock
        // and the holder's session.
        if (isLong) await until(watches, (now) => now >= watchesBefore + 4);
        await held.release();
        await (await waiting).release();
        await history.until((types) => types.includes('DELETED'));
      },
      (seen) => count(seen, 'DELETE', '200') === 1,
    );
    // The only writes are the enqueue, the grant, and the second holder's release.
    expect(await history.stop()).toEqual(['MODIFIED', 'MODIFIED', 'DELETED']);
    expect(count(counts, 'POST')).toBe(1);
    expect(count(counts, 'POST', '409')).toBe(1);
    expect(count(counts, 'PATCH')).toBe(1);
    // The conflict is optional: on a busy machine even the short hold may last a second, after which the holder watches
    // the lock and sees the waiter.
    expect(count(counts, 'DELETE', '409')).toBeLessThanOrEqual(refusedDeletes);
    const expectedReads = refusedDeletes + readsOfServer + (await readsFor(3));
    expect(count(counts, 'GET')).toBeLessThanOrEqual(expectedReads);
  });

  it("an idle waiter writes only its session's heartbeat, and makes almost no reads", async () => {
    const held = await a.leasehold.lock('idle').acquire();
    const history = await watchWrites(cluster, namespace, 'idle');
    const waiting = b.leasehold.lock('idle').acquire();
    await history.until((types) => types.length === 1);
    await history.stop();
    const [session = ''] = (await leaseNames(cluster, namespace)).filter((name) =>
      /^b-/.test(name),
    );
    const heartbeat = await watchWrites(cluster, namespace, session);
    const { counts, readsOfServer } = await countLeaseRequests(
      cluster,
      // Three heartbeats take about ten seconds.
      () => heartbeat.until((types) => types.length >= 3),
      (seen) => count(seen, 'PUT', '200') >= 3,
    );
    await heartbeat.stop();
    for (const verb of ['POST', 'PATCH', 'DELETE']) expect(count(counts, verb)).toBe(0);
    const reads = count(counts, 'GET') + count(counts, 'LIST');
    expect(reads).toBeLessThanOrEqual(4 + readsOfServer);
    await held.release();
    await (await waiting).release();
  });

  it('a cancelled wait takes one write to enqueue and one to dequeue', async () => {
    const held = await a.leasehold.lock('cancelled').acquire();
    const stop = new AbortController();
    const { counts } = await countLeaseRequests(
      cluster,
      async () => {
        const waiting = b.leasehold.lock('cancelled').acquire({ signal: stop.signal });
        await queued('cancelled');
        stop.abort();
        await expect(waiting).rejects.toMatchObject({ code: 'ABORTED' });
        await until(
          () => readLease(cluster, namespace, 'cancelled'),
          (lease) => !JSON.stringify(lease?.metadata.annotations).includes('queue.'),
        );
      },
      (seen) => count(seen, 'PATCH', '200') >= 2,
    );
    expect(count(counts, 'POST', '409')).toBe(1);
    expect(count(counts, 'PATCH', '200')).toBe(2);
    await held.release();
  });

  it('a member of a shard group makes one write each to join, to leave, to start a shard and to stop a shard', async () => {
    const shards = 20;
    const stop = new AbortController();
    const { counts, readsOfServer } = await countLeaseRequests(
      cluster,
      async () => {
        let begun = 0;
        const orders = a.leasehold.shards('orders', { count: shards });
        const running = orders.run(
          async ({ signal }) => {
            begun += 1;
            if (begun === shards) stop.abort();
            await new Promise((resolve) => {
              if (signal.aborted) resolve(undefined);
              signal.addEventListener('abort', resolve, { once: true });
            });
          },
          { signal: stop.signal },
        );
        await running;
      },
      (seen) => count(seen, 'DELETE', '200') >= shards + 1,
    );
    expect(count(counts, 'POST', '201')).toBe(shards + 1);
    expect(count(counts, 'DELETE', '200')).toBe(shards + 1);
    expect(count(counts, 'PATCH')).toBe(0);
    // The member opens one watch for the group, and one for each shard lock that it holds for over a second.
    const expectedReads = readsOfServer + (await readsFor(shards + 1));
    expect(count(counts, 'GET')).toBeLessThanOrEqual(expectedReads);
  });
});

describe('a process with a thousand locks', () => {
  it('renews one session, and watches no more locks than its limit', async () => {
    // Long enough that the session does not expire on a busy machine, which would leave its Lease behind.
    const ttl = 15;
    const connectionsBefore = connections(cluster);
    const many = await client(cluster, namespace, { identity: 'many', ttl: `${String(ttl)}s` });
    const names = Array.from({ length: 1_000 }, (_, index) => `many-${String(index)}`);
    const holds = await inBatches(names, (name) => many.leasehold.lock(name).acquire());
    expect(holds.every((held) => held.valid)).toBe(true);
    const session = (await leaseNames(cluster, namespace)).find((name) =>
      /^many-[0-9a-f]{8}$/.test(name),
    );
    const renewals = new Set<string>();
    const startedAt = performance.now();
    const { counts } = await countLeaseRequests(
      cluster,
      async () => {
        await until(
          () => readLease(cluster, namespace, session ?? ''),
          (lease) => renewals.add(lease?.spec?.renewTime ?? '').size >= 3,
        );
      },
      (seen) => count(seen, 'PUT', '200') >= 2,
    );
    const elapsed = (performance.now() - startedAt) / 1_000;
    // The session is renewed once per third of the TTL. Allow two more writes, because the API server renews its own
    // identity Lease.
    expect(count(counts, 'PUT')).toBeLessThanOrEqual(Math.ceil(elapsed / (ttl / 3)) + 2);
    for (const verb of ['POST', 'PATCH', 'DELETE']) expect(count(counts, verb)).toBe(0);
    expect(holds.every((held) => held.valid)).toBe(true);
    // The client may open 37 connections: 16 for requests, 4 for heartbeats, 16 for individual watches, and 1 shared by
    // all further watches. The limit of 40 leaves room for the test's own connections.
    await until(
      () => Promise.resolve(connections(cluster) - connectionsBefore),
      (opened) => opened <= 40,
    );
    await inBatches(holds, (held) => held.release());
    await many.leasehold.close();
    expect(await leaseNames(cluster, namespace)).toEqual([]);
  });
});

describe('leasehold ls', () => {
  it('sends only list requests', async () => {
    const { counts, readsOfServer } = await countLeaseRequests(
      cluster,
      async () => {
        for (let time = 0; time < 3; time += 1) {
          const words = ['ls', '-n', namespace];
          await Program.start(words, { KUBECONFIG: cluster.kubeconfigPath }).finished;
        }
      },
      (seen) => count(seen, 'LIST') >= 3,
    );
    expect(count(counts, 'LIST')).toBe(3);
    for (const verb of ['POST', 'PATCH', 'DELETE']) expect(count(counts, verb)).toBe(0);
    expect(count(counts, 'GET')).toBeLessThanOrEqual(readsOfServer);
  });
});
