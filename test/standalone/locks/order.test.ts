import { describe, expect, it } from 'vitest';
import type { Lock } from '../../../src/primitives/hold/lock.ts';
import type { Semaphore } from '../../../src/primitives/hold/semaphore.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { sleep } from '../support/world/helpers.ts';
import { SERVICE, served } from '../support/world/lock-servers.ts';
import { World } from '../support/world/world.ts';

// These tests follow "Order" in docs/guides/locks.md.

type Limit = (process: VirtualProcess) => Lock | Semaphore;

/** Makes one call for each letter, in the process of that name. Returns the calls in the order of their grants. */
async function grantOrder(
  world: World,
  limit: Limit,
  callers: string,
  workMs: number,
): Promise<string[]> {
  const granted: string[] = [];
  const calls: Promise<void>[] = [];
  const blocker = await world.time.settled(limit(world.c).acquire());
  for (const call of callsOf(callers)) {
    const work = (): Promise<void> => {
      granted.push(call);
      return sleep(world, workMs);
    };
    calls.push(limit(call.startsWith('a') ? world.a : world.b).run(work));
    await world.time.advance(200);
  }
  await world.time.settled(Promise.all([blocker.release(), ...calls]));
  return granted;
}

function callsOf(callers: string): string[] {
  return callers.split('').map((name, index) => name + String(index));
}

describe.each<[string, Limit]>([
  ['a lock', (process) => process.lock('x')],
  ['a semaphore', (process) => process.locks.semaphore('x', 1)],
])('%s on Leases', (_, limit) => {
  it.each([5, 100, 2_000])(
    'runs the calls of one process in order, with holds of %i ms',
    async (workMs) => {
      const callers = 'aabab'.repeat(12);
      const granted = await grantOrder(new World(), limit, callers, workMs);
      for (const name of ['a', 'b']) {
        const isOwn = (call: string): boolean => call.startsWith(name);
        expect(granted.filter(isOwn)).toEqual(callsOf(callers).filter(isOwn));
      }
    },
  );

  it('lets processes take turns, whatever the order of their calls', async () => {
    const granted = await grantOrder(new World(), limit, 'aaabbb', 2_000);
    expect(granted).toEqual(['a0', 'b3', 'a1', 'b4', 'a2', 'b5']);
  });

  it(
    'serves a call within a second, beside a backlog of 1,000 in another process',
    { tags: 'long' },
    async () => {
      const { world, time, a, b } = new World();
      for (let call = 0; call < 1_000; call += 1)
        limit(a)
          .run(() => sleep(world, 50))
          .catch(() => undefined);
      await time.advance(2_000);
      expect((await world.timed(limit(b).acquire())).took).toBeLessThan(1_000);
    },
  );
});

it.each<[string, Limit]>([
  ['a lock', (process) => process.server(SERVICE).lock('x')],
  ['a semaphore', (process) => process.server(SERVICE).semaphore('x', { permits: 1 })],
])('%s of a lock server keeps the order across processes', async (_, limit) => {
  const callers = 'aaabbbabba';
  for (const workMs of [5, 2_000])
    expect(await grantOrder(served().world, limit, callers, workMs)).toEqual(callsOf(callers));
});
