import { describe, expect, it } from 'vitest';
import { seeded } from '../../../harness/util/random.ts';
import { noResponse } from '../../../src/kube/outcome.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { pause } from '../../../src/util/clock.ts';
import { intercept } from '../operator/operator-world.ts';
import { refused } from './job-lock-world.ts';
import { GATE, PodLockWorld } from './pod-lock-world.ts';

const PODS = 20;
const EXCEEDED = {
  ...refused(403, 'Forbidden'),
  message: 'exceeded quota: few, requested: count/leases.coordination.k8s.io=1',
};

/** Creates a burst of Pods under a quota on Leases, and then starts an operator. */
async function burst(quota: number, lockOf: (index: number) => string, writeMs: number) {
  const world = new PodLockWorld();
  const names = Array.from({ length: PODS }, (_, index) => `job-${index}`);
  for (const [index, name] of names.entries()) {
    const metadata = { name, labels: { 'leasehold.dev/lock': lockOf(index) } };
    const spec = { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }] };
    const path = '/api/v1/namespaces/default/pods';
    await world.request({ method: 'POST', path, body: { metadata, spec } });
  }
  const operator = world.operator({ podLocks: true });
  const used = (): number => world.handler.store.list('leases').length;
  const random = seeded(1);
  let admitted = 0;
  intercept(operator.requests, async ({ method, path }, send) => {
    // Concurrent requests reach the quota in any order.
    if (method !== 'GET') await pause(operator.host, writeMs * (0.5 + random()));
    if (method !== 'POST' || !path.endsWith('/leases')) return send();
    if (used() + admitted >= quota) return EXCEEDED;
    admitted += 1;
    return send().finally(() => (admitted -= 1));
  });
  operator.lead();
  return { world, names, used };
}

/** Ends each Pod as soon as it starts, and returns the Pods in that order. */
async function drain(world: PodLockWorld, withinSeconds: number): Promise<string[]> {
  const ran: string[] = [];
  for (let second = 0; second < withinSeconds && ran.length < PODS; second += 1) {
    await world.time.advance(1_000);
    for (const name of world.ungated()) {
      ran.push(name);
      await world.start(name);
      await world.exit(name);
    }
  }
  return ran;
}

describe.each([20, 1_000])(
  'under a full quota on Leases, with writes of %i ms',
  { tags: 'long' },
  (writeMs) => {
    it.each([2, 7, 10])('as many free locks are taken as %i Leases allow', async (quota) => {
      const { world } = await burst(quota, (index) => `lock-${index}`, writeMs);
      await world.time.advance(120_000);
      expect(world.ungated()).toHaveLength(Math.floor(quota / 2));
    });

    it('all Pods with locks of their own run', async () => {
      const { world, names } = await burst(10, (index) => `lock-${index}`, writeMs);
      expect((await drain(world, 600)).sort()).toEqual(names.sort());
    });

    it('all Pods of one lock run in order, and leave no Lease', async () => {
      const { world, names, used } = await burst(4, () => 'database', writeMs);
      expect(await drain(world, 900)).toEqual(names);
      await world.time.advance(40_000);
      expect(used()).toBe(0);
    });
  },
);

it('Pods take turns if a late write names a session that was deleted for the quota', async () => {
  const world = new PodLockWorld();
  const { requests } = await world.operate();
  let isFull = true;
  let lateWrite: (() => Promise<unknown>) | undefined;
  intercept(requests, async ({ method, path, body }, send) => {
    if (!isFull || method !== 'POST' || !path.endsWith('/leases')) return send();
    if (lateWrite) return EXCEEDED;
    if ((body as Lease).metadata.name !== 'database') return send();
    lateWrite = send;
    return noResponse('timed out');
  });
  await world.gated('first');
  await world.time.advance(20_000);
  expect(world.handler.store.list('leases')).toEqual([]);

  await lateWrite?.();
  expect(world.entries()).toEqual(['first']);
  isFull = false;
  await world.gated('second');
  const ran = [];
  for (let turn = 0; turn < 2; turn += 1) {
    await world.time.advance(60_000);
    ran.push(world.ungated());
    for (const name of world.ungated()) {
      await world.start(name);
      await world.exit(name);
    }
  }
  expect(ran.sort()).toEqual([['first'], ['second']]);
});
