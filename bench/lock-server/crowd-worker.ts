import { connect, type Held, type Leasehold } from '../../src/index.ts';
import { collectGarbage } from '../../harness/util/collected.ts';
import { serve } from '../../harness/process/worker.ts';

const service = process.env.LEASEHOLD_BENCH_SERVER ?? '';
const clients: Leasehold[] = [];
const held: Held[] = [];
const waiting = new AbortController();
const waits: Promise<unknown>[] = [];

const each = <T>(locks: number, make: (client: Leasehold, name: string) => T): T[] =>
  clients.flatMap((client, index) =>
    Array.from({ length: locks }, (_, lock) =>
      make(client, `order-${process.pid}-${index}-${lock}`),
    ),
  );

serve({
  /** Connects `count` independent clients, as if each ran in its own process. */
  async open(count: number) {
    while (clients.length < count) {
      const client = await connect();
      clients.push(client);
      await client
        .server(service)
        .lock(`first-${client.identity}`)
        .run(() => undefined);
    }
  },
  async hold(locks: number) {
    const holds = each(locks, (client, name) => client.server(service).lock(name).acquire());
    held.push(...(await Promise.all(holds)));
  },
  /** Makes each client queue for `locks` locks that are already held. */
  wait(locks: number) {
    const { signal } = waiting;
    const more = each(locks, (client, name) =>
      client
        .server(service)
        .lock(name)
        .acquire({ signal })
        .catch(() => undefined),
    );
    waits.push(...more);
    return Promise.resolve();
  },
  /** Returns the heap usage of this process, in bytes. */
  used() {
    collectGarbage();
    return process.memoryUsage().heapUsed;
  },
  async stop() {
    waiting.abort();
    await Promise.all(waits);
    await Promise.all(held.map((one) => one.release()));
    await Promise.all(clients.map((client) => client.close()));
  },
});
