import { setTimeout as sleep } from 'node:timers/promises';
import type { Lease } from '../../src/protocol/lease.ts';
import { BareClient, handover, lockLease, queued } from '../support/bare-client.ts';
import { turnMilliseconds } from '../primitives/driver.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { serve } from '../../harness/process/worker.ts';

const bare = new BareClient();
const minimal = new BareClient();

/**
 * A baseline that sends only the unavoidable API requests of a contended lock. The baseline has no write conflicts and
 * no sessions, and does not parse watch events.
 */
serve({
  async watch([name, processes]: [string, number]) {
    for (let count = 0; count < processes; count += 1) await bare.watch(name, '', () => undefined);
  },

  /** Hands the lock over repeatedly, and returns the number of handovers between `from` and `until`. */
  async contend([name, processes, from, until]: [string, number, number, number]) {
    const path = `${bare.collection}/${name}?timeout=5s`;
    const first = JSON.stringify(lockLease(name, processes - 1));
    let response = await minimal.send('POST', bare.collection, first);
    let turns = 0;
    for (let waiter = processes; monotonic() < until; waiter += 1) {
      await minimal.send('PUT', path, handover(JSON.parse(response) as Lease));
      if (monotonic() >= from && monotonic() < until) turns += 1;
      // The previous holder rejoins the queue while the next holder works.
      const patch = JSON.stringify({ metadata: { annotations: queued(waiter) } });
      const joining = minimal.send('PATCH', path, patch, 'merge-patch+json');
      [response] = await Promise.all([joining, sleep(turnMilliseconds)]);
    }
    return turns;
  },

  stop() {
    bare.close();
    minimal.close();
    return Promise.resolve();
  },
});
