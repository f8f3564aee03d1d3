import { describe, expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, MINUTE, on, rejection } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const message = 'exceeded quota: few, requested: count/leases.coordination.k8s.io=1';

const CALLS: Record<string, (process: VirtualProcess, name: string) => Promise<unknown>> = {
  acquire: (process, name) => process.lock(name).acquire(),
  tryAcquire: (process, name) => process.lock(name).tryAcquire(),
  election: (process, name) => process.election(name).acquire(),
  group: (process, name) => process.groups.group(name).join(),
  counter: (process, name) => process.shared.counter(name).add(1),
};

async function withSession() {
  const { world, time, a } = new World();
  await time.settled(a.acquire('starts-the-session'));
  const exhaust = () => world.injectEach(on('a', 'create'), { ...FORBIDDEN, message });
  return { world, time, a, exhaust };
}

describe.each(Object.entries(CALLS))('under a ResourceQuota: %s', (_, call) => {
  it('waits for the recount each time that the quota is exhausted', async () => {
    const { time, a, exhaust } = await withSession();
    for (const name of ['x', 'y', 'z']) {
      const recount = exhaust();
      time.schedule(4_000, recount);
      const result = call(a, name).then(Boolean, String);
      expect(await time.settled(result, 8_000)).toBe(true);
    }
  });

  it('fails with the cause if the quota stays full, and at once for the next minute', async () => {
    const { time, a, exhaust } = await withSession();
    const recount = exhaust();
    for (const withinMs of [8_500, 100]) {
      const error = await time.settled(rejection(call(a, 'x')), withinMs);
      expect(String(error)).toContain('rejected by ResourceQuota few');
    }
    await time.advance(MINUTE + 1);
    time.schedule(1_000, recount);
    expect(await time.settled(call(a, 'x'), 5_000)).toBeTruthy();
  });
});

it('a call that times out before the recount has the quota as its cause', async () => {
  const { time, a, exhaust } = await withSession();
  exhaust();
  const error = await time.settled(rejection(a.lock('x').acquire({ timeout: '1s' })), 1_100);
  expect(error).toMatchObject({ code: 'TIMEOUT', cause: { code: 'FORBIDDEN' } });
});
