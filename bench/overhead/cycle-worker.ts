import { setTimeout as sleep } from 'node:timers/promises';
import type { Lease } from '../../src/protocol/lease.ts';
import { connect } from '../../src/index.ts';
import { BareClient, lockLease } from '../support/bare-client.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { serve } from '../../harness/process/worker.ts';

const leasehold = await connect();
const lock = leasehold.lock('cycle');
const bare = new BareClient();
const minimal = new BareClient();
const body = JSON.stringify(lockLease('bare'));

/** The implementations to compare. Each function acquires and releases a lock once. */
const variants = {
  async ours(workMs = 0): Promise<void> {
    const held = await lock.acquire();
    if (workMs > 0) await sleep(workMs);
    await held.release();
  },
  async bare(workMs = 0): Promise<void> {
    await bare.send('POST', bare.collection, body);
    if (workMs > 0) await sleep(workMs);
    await bare.send('DELETE', `${bare.collection}/bare`);
  },
  /**
   * A baseline that sends only the requests that a safe lock needs. The timeout limits how long a request can be
   * delayed. The preconditions stop a delayed DELETE from removing another holder's lock.
   */
  async least(): Promise<void> {
    const created = await minimal.send('POST', `${bare.collection}?timeout=5s`, body);
    const { uid, resourceVersion } = (JSON.parse(created) as Lease).metadata;
    const condition = JSON.stringify({ preconditions: { uid, resourceVersion } });
    await minimal.send('DELETE', `${bare.collection}/bare?timeout=5s`, condition);
  },
};

export type Variant = keyof typeof variants;

export interface Loop {
  readonly variant: 'ours' | 'bare';
  readonly turns: number;
  /** How long each turn holds the lock. */
  readonly workMs: number;
  /** The pause after each turn, which is not measured. */
  readonly pauseMs: number;
}

const names = Object.keys(variants) as Variant[];

serve({
  /** Runs each implementation `count` times, and returns the duration of each run in milliseconds. */
  async cycles(count: number) {
    const times: Record<Variant, number[]> = { ours: [], bare: [], least: [] };
    for (let turn = -50; turn < count; turn += 1) {
      // Alternate the order, so that an implementation does not always have the same predecessor.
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
  /** Returns, for each implementation, the mean CPU time of one acquire and release in milliseconds. */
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
  /** Returns the duration of each turn in milliseconds. */
  async loop({ variant, turns, workMs, pauseMs }: Loop) {
    const times: number[] = [];
    for (let turn = 0; turn < turns; turn += 1) {
      const start = monotonic();
      await variants[variant](workMs);
      times.push(monotonic() - start);
      if (pauseMs > 0) await sleep(pauseMs);
    }
    return times;
  },
  async stop() {
    await leasehold.close();
    bare.close();
    minimal.close();
  },
});
