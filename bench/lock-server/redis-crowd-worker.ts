import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import { collectGarbage } from '../../harness/util/collected.ts';
import { serve } from '../../harness/process/worker.ts';

const ttlMilliseconds = 600_000;
const clients: Redis[] = [];
/** The random value of each held lock. A real holder must store this value to release the lock later. */
const held = new Map<string, string>();

serve({
  async open(count: number) {
    while (clients.length < count) {
      const client = new Redis(Number(process.env.PEER_PORT), '127.0.0.1', {
        tls: { ca: process.env.PEER_AUTHORITY },
        enableAutoPipelining: true,
      });
      clients.push(client);
      await client.ping();
    }
  },
  async hold(locks: number) {
    const taking = clients.flatMap((client, index) =>
      Array.from({ length: locks }, async (_, lock) => {
        const name = `order-${process.pid}-${index}-${lock}`;
        const value = randomUUID();
        await client.set(name, value, 'PX', ttlMilliseconds, 'NX');
        held.set(name, value);
      }),
    );
    await Promise.all(taking);
  },
  used() {
    collectGarbage();
    return process.memoryUsage().heapUsed;
  },
  async stop() {
    await Promise.all(clients.map((client) => client.quit()));
  },
});
