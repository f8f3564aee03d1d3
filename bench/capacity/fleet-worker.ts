import { connect, type Held, type Leasehold } from '../../src/index.ts';
import { serve } from '../../harness/process/worker.ts';

/**
 * The number of clients that work at the same time. More clients would compete for the CPU of this one process, unlike
 * clients in real Pods.
 */
const concurrency = 8;
const service = process.env.LEASEHOLD_BENCH_SERVER;
const clients: Leasehold[] = [];
const held: Held[] = [];

const lockOf = (index: number): string => `lock-${process.pid}-${index}`;

async function each(task: (client: Leasehold, lock: string) => Promise<unknown>): Promise<void> {
  const left = clients.entries();
  const work = async (): Promise<void> => {
    for (const [index, client] of left) {
      await task(client, lockOf(index));
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}

serve({
  /** Connects `count` independent clients, as if each ran in its own process. */
  async open({ count, ttl }: { count: number; ttl: `${number}s` }) {
    let left = count;
    const work = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        clients.push(await connect({ ttl, connectTimeout: '5m' }));
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  },
  /** Makes each client take a lock once per hour, evenly spread over the hour. */
  lockHourly() {
    const left = clients.entries();
    setInterval(() => {
      const [index, client] = left.next().value ?? [];
      void client?.lock(lockOf(index ?? 0)).run(() => undefined);
    }, 3_600_000 / clients.length);
  },
  hold: () =>
    each(async (client, name) => {
      const locks = service === undefined ? client : client.server(service);
      held.push(await locks.lock(name).acquire());
    }),
  release: () => each(async () => held.pop()?.release()),
  valid: () => held.filter(({ valid }) => valid).length,
  // Skip the cleanup: the cluster is discarded, and releasing this many locks is slow.
  stop: () => Promise.resolve(),
});
