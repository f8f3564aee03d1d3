import { beforeEach, describe, expect, test } from 'vitest';
import { ROLE_LABEL } from '../../../src/protocol/lease.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { refused } from '../sim/world/responses.ts';
import { failures, intercept, type TestOperator } from '../operator/operator-world.ts';
import { PodLockWorld } from './pod-lock-world.ts';

const HOUR_MS = 3_600_000;

let world: PodLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new PodLockWorld();
  operator = await world.operate();
});

async function setRole(role: string | null): Promise<void> {
  await world.patchLease('database', { metadata: { labels: { [ROLE_LABEL]: role } } }, 'kubectl');
  await world.idle();
}

function role(): string | undefined {
  return world.lease('database')?.metadata.labels?.[ROLE_LABEL];
}

describe('a Pod lock whose Lease loses the role label', () => {
  test.each([0, 15_000, HOUR_MS])(
    'passes to the next Pod if the holder ends %i ms later',
    async (ms) => {
      await world.holderAndNext();
      await setRole(null);
      await world.time.advance(ms);
      expect(role()).toBe('lock');
      expect(world.ungated()).toEqual(['holder']);
      expect(
        world.lease(recordIn(world.lease('database'))?.holders[0]?.session ?? ''),
      ).toBeDefined();
      await world.exit('holder');
      expect(world.ungated()).toEqual(['next']);
      expect(failures(operator.reports)).toEqual([]);
    },
  );

  test('passes from a Pod to a process', async () => {
    await world.gated('holder');
    await world.start('holder');
    const waiting = world.process('app', '').leasehold.lock('database').acquire();
    await world.idle();
    await setRole(null);
    await world.exit('holder');
    expect(world.entries()).toEqual(['process']);
    await world.time.settled(waiting);
  });

  test('passes from a process to a Pod', async () => {
    const lock = world.process('app', '').leasehold.lock('database');
    const held = await world.time.settled(lock.acquire());
    await world.gated('next');
    await setRole(null);
    await world.time.settled(held.release());
    await world.idle();
    expect(world.ungated()).toEqual(['next']);
  });

  test('gets the label back from the next operator, if a Pod waits', async () => {
    await world.holderAndNext();
    operator.stop();
    await setRole(null);
    await world.operate();
    expect(role()).toBe('lock');
    expect(world.entries()).toEqual(['holder', 'next']);
    await world.exit('holder');
    expect(world.ungated()).toEqual(['next']);
  });

  test('gets the label back after failed requests', async () => {
    await world.holderAndNext();
    const failing = new Set(['GET', 'PUT']);
    intercept(operator.requests, (request, send) =>
      request.path.endsWith('/database') && failing.delete(request.method)
        ? Promise.resolve(refused(403, 'Forbidden', 'not now'))
        : send(),
    );
    await setRole(null);
    await world.time.advance(60_000);
    expect([...failing]).toEqual([]);
    expect(role()).toBe('lock');
    expect(world.ungated()).toEqual(['holder']);
  });
});

test('the operator leaves a Lease alone that has got another role', async () => {
  await world.gated('holder');
  await setRole('server');
  await world.time.advance(60_000);
  expect(role()).toBe('server');
  expect(failures(operator.reports)).toEqual([]);
});
