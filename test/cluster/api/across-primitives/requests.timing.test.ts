/** These counts need a quick API server: a write that takes over a second adds a read and a probe. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { untilAborted } from '../../../../src/index.ts';
import { Program } from '../../../../harness/process/program.ts';
import type { ClusterAccess } from '../../../../harness/cluster/access.ts';
import { ApiRequestError } from '../../../../harness/cluster/client.ts';
import type { RequestCounts } from '../../../../harness/cluster/metrics.ts';
import { startCluster, type Cluster } from '../../../../harness/cluster/server.ts';
import {
  client,
  countLeaseRequests,
  inBatches,
  leaseNames,
  leasePath,
  readLease,
  until,
  type Client,
} from '../../../../harness/cluster/helpers.ts';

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
 * Returns the number of extra reads that opening `watchCount` watches causes. The result is 0 if the API server
 * supports `sendInitialEvents`. Otherwise each watch needs one read. One more request is counted because the client
 * first tries `sendInitialEvents` and is rejected.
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
    // A holder starts to watch its lock after one second. A holder that releases earlier has not seen the waiter. It
    // therefore tries to delete the Lease, and gets a conflict.
    ['with a long hold', true],
    ['with a short hold', false],
  ])(
    'a contended lock %s needs one write to add the waiter and one write to grant the lock',
    async (what, isLong) => {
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
          // Wait for four new watches. The test, the holder and the waiter each watch the lock. The waiter also watches
          // the holder's session.
          if (isLong) await until(watches, (now) => now >= watchesBefore + 4);
          await held.release();
          await (await waiting).release();
          await history.until((types) => types.includes('DELETED'));
        },
        (seen) => count(seen, 'DELETE', '200') === 1,
      );
      // There are only three writes: the waiter joins the queue, the holder grants the lock to the waiter, and the waiter
      // releases the lock.
      expect(await history.stop()).toEqual(['MODIFIED', 'MODIFIED', 'DELETED']);
      expect(count(counts, 'POST')).toBe(1);
      expect(count(counts, 'POST', '409')).toBe(1);
      expect(count(counts, 'PATCH')).toBe(1);
      // The conflict may not occur. On a busy machine, even the short hold may last for a second. The holder then watches
      // the lock and knows about the waiter.
      expect(count(counts, 'DELETE', '409')).toBeLessThanOrEqual(refusedDeletes);
      const expectedReads = refusedDeletes + readsOfServer + (await readsFor(3));
      expect(count(counts, 'GET')).toBeLessThanOrEqual(expectedReads);
    },
  );

  it('a waiting process writes only to renew its session, and makes almost no reads', async () => {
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

  it('a cancelled acquire call needs one write to join the queue and one write to leave the queue', async () => {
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

  it('a member of a shard group needs one write for each of: joining, leaving, starting a shard, stopping a shard', async () => {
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
            await untilAborted(signal);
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
    // The member opens one watch for the group. It also opens one watch for each shard whose lock it holds for over a
    // second.
    const expectedReads = readsOfServer + (await readsFor(shards + 1));
    expect(count(counts, 'GET')).toBeLessThanOrEqual(expectedReads);
  });
});

describe('a process with a thousand locks', () => {
  it('renews only one session, and opens a bounded number of connections', async () => {
    // The TTL is long enough that the session does not expire on a busy machine. An expired session would leave its
    // Lease behind.
    const ttl = 15;
    const connectionsBefore = connections(cluster);
    const many = await client(cluster, namespace, { identity: 'many', ttl: `${ttl}s` });
    const names = Array.from({ length: 1_000 }, (_, index) => `many-${index}`);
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
    // The client may open 37 connections: 16 for requests, 4 for heartbeats, and 17 for watches. The first 16 watches
    // get one connection each, and all further watches share the last connection. The limit of 40 leaves room for the
    // test's own connections.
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
