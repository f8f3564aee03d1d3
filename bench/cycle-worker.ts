import type { Lease } from '../src/protocol/lease.ts';
import { connect } from '../src/index.ts';
import { BareClient, lockLease } from './bare.ts';
import { monotonic } from '../harness/util/statistics.ts';
import { serve } from '../harness/process/worker.ts';

const leasehold = await connect();
const lock = leasehold.lock('cycle');
const bare = new BareClient();
const minimal = new BareClient();
const body = JSON.stringify(lockLease('bare'));

/** Each variant acquires and releases a lock once. */
const variants = {
  async ours(): Promise<void> {
    const held = await lock.acquire();
    await held.release();
  },
  async bare(): Promise<void> {
    await bare.send('POST', bare.collection, body);
    await bare.send('DELETE', `${bare.collection}/bare`);
  },
  /** The minimum for a safe lock: a delayed DELETE must neither hang nor remove another holder's lock. */
  async least(): Promise<void> {
    const created = await minimal.send('POST', `${bare.collection}?timeout=5s`, body);
    const { uid, resourceVersion } = (JSON.parse(created) as Lease).metadata;
    const condition = JSON.stringify({ preconditions: { uid, resourceVersion } });
    await minimal.send('DELETE', `${bare.collection}/bare?timeout=5s`, condition);
  },
};

export type Variant = keyof typeof variants;

const names = Object.keys(variants) as Variant[];

serve({
  /** Returns the duration of each cycle, in milliseconds. */
  async cycles(count: number) {
    const times: Record<Variant, number[]> = { ours: [], bare: [], least: [] };
    for (let turn = -50; turn < count; turn += 1) {
      // Alternate the order, so that each variant follows each other variant equally often.
      for (const name of turn % 2 === 0
        ? names
        : [...names.slice(0, 1), ...names.slice(1).reverse()]) {
        const start = monotonic();
        await variants[name]();
        if (turn >= 0) times[name].push(monotonic() - start);
      }
    }
    return times;
  },
  /** Returns the mean CPU time of one cycle, in milliseconds. */
  async costs(count: number) {
    const costs: Record<Variant, number[]> = { ours: [], bare: [], least: [] };
    for (const name of names) {
      const before = process.cpuUsage();
      for (let turn = 0; turn < count; turn += 1) await variants[name]();
      const { user, system } = process.cpuUsage(before);
      costs[name].push((user + system) / 1_000 / count);
    }
    return costs;
  },
  async stop() {
    await leasehold.close();
    bare.close();
    minimal.close();
  },
});
