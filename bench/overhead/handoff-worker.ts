import type { Lease } from '../../src/protocol/lease.ts';
import { connect, type Held } from '../../src/index.ts';
import { BareClient, handover, lockLease } from '../support/bare-client.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { serve } from '../../harness/process/worker.ts';

const leasehold = await connect();
const bare = new BareClient();
const minimal = new BareClient();
const held = new Map<string, Held>();
const granted = new Map<string, Promise<number>>();
const puts = new Map<string, { bare: string; least: string }>();

serve({
  async hold(names: string[]) {
    for (const name of names) held.set(name, await leasehold.lock(name).acquire());
  },

  async wait(names: string[]) {
    for (const name of names) {
      const acquired = leasehold.lock(name).acquire();
      const grant = acquired.then((lock) => {
        const now = monotonic();
        held.set(name, lock);
        return now;
      });
      granted.set(name, grant);
    }
    return Promise.resolve();
  },

  granted: (name: string) => granted.get(name),

  release(name: string) {
    const start = monotonic();
    void held.get(name)?.release();
    return start;
  },

  /**
   * Creates the lock Leases for the baselines, which do not use the library. Returns the resourceVersions of the
   * Leases.
   */
  async createBare(names: string[]) {
    const versions: string[] = [];
    for (const name of names) {
      const body = JSON.stringify(lockLease(name, 1));
      const lease = JSON.parse(await minimal.send('POST', bare.collection, body)) as Lease;
      const { managedFields: _, ...metadata } = lease.metadata;
      const next = { ...lease, metadata, spec: { ...lease.spec, holderIdentity: 'next' } };
      puts.set(name, { bare: JSON.stringify(next), least: handover(lease) });
      versions.push(lease.metadata.resourceVersion ?? '');
    }
    return versions;
  },

  async watchBare({ names, versions }: { names: string[]; versions: string[] }) {
    for (const [index, name] of names.entries()) {
      const arrived = Promise.withResolvers<number>();
      granted.set(name, arrived.promise);
      await bare.watch(name, versions[index] ?? '', () => {
        arrived.resolve(monotonic());
      });
    }
  },

  putBare(name: string) {
    const start = monotonic();
    void bare.send('PUT', `${bare.collection}/${name}`, puts.get(name)?.bare);
    return start;
  },

  /** Hands the lock over with the same PUT request as the library. The request body is serialized in advance. */
  putLeast(name: string) {
    const start = monotonic();
    void minimal.send('PUT', `${bare.collection}/${name}?timeout=5s`, puts.get(name)?.least ?? '');
    return start;
  },

  async stop() {
    await leasehold.close();
    bare.close();
    minimal.close();
  },
});
