import { beforeEach, describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { serve } from '../../../src/lock-server/server/serve.ts';
import { membersOf } from '../../../src/lock-server/server/service-names.ts';
import { tlsNetwork } from '../../../src/lock-server/server/tls-network.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

let server: ApiServer;
let leasehold: Leasehold;

// Start a new API server for each test. Embedded lock servers run until their API server stops, so with a shared API
// server they would accumulate and compete for CPU.
beforeEach(async () => {
  server = await ApiServer.start({ lockServers: true });
  leasehold = await connectToServer(server, { identity: 'application', ttl: LONG_TTL });
  return async () => {
    await leasehold.close();
    await server.stop();
  };
});

/** Waits until the lock service `service` has at least one server, and every server's name starts with `prefix`. */
async function servedOnlyBy(service: string, prefix: string): Promise<void> {
  for await (const { members } of leasehold.group(membersOf(service)).observe()) {
    if (members.length > 0 && members.every(({ session }) => session.startsWith(prefix))) return;
  }
}

describe('an embedded API server with lock servers', () => {
  it.each(['orders', 'Any näme: / even this', 'n'.repeat(300)])(
    'starts a lock server for each service name that clients use: %s',
    { tags: 'long' },
    async (name) => {
      const lock = leasehold.server(name).lock('order-17');
      const first = await lock.run(({ fence }) => fence);
      expect(await lock.run(({ fence }) => fence)).toBeGreaterThan(first);
    },
  );

  it('listens on localhost only', async () => {
    await leasehold.server('local').lock('order-17').acquire();
    const members = await leasehold.group(membersOf('local')).members();
    expect(members.map(({ metadata }) => String(metadata.address))).toEqual([
      expect.stringMatching(/^127\.0\.0\.1:\d+$/),
    ]);
  });

  it(
    'hands its locks over to an external lock server, and takes the locks back when the external server stops',
    { tags: 'long' },
    async () => {
      const held = await leasehold.server('own').lock('order-17').acquire();
      const own = await connectToServer(server, { identity: 'own-server', ttl: '30s' });
      const network = tlsNetwork({ port: 0, host: '127.0.0.1' });
      const serving = serve(own, 'own', { signal: new AbortController().signal, network });
      await servedOnlyBy('own', 'own-server-');
      await leasehold.server('own').lock('order-18').acquire();
      await own.close();
      await serving;
      await servedOnlyBy('own', 'lock-server-inside-');
      await leasehold.server('own').lock('order-19').acquire();
      expect([held.valid, held.signal.reason]).toEqual([true, undefined]);
      expect(await leasehold.server('own').lock('order-17').tryAcquire()).toBeUndefined();
    },
  );
});
