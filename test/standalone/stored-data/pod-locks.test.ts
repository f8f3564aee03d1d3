import { expect, it } from 'vitest';
import { RestoredWorld } from './fixture.ts';

async function operated(name: string): Promise<RestoredWorld> {
  const world = await RestoredWorld.open(name);
  await world.operate();
  await world.time.advance(600_000);
  return world;
}

function expectGranted(world: RestoredWorld, pod: string): void {
  const { annotations } = world.handler.store.get('pods', `default/${pod}`)?.metadata ?? {};
  const token = BigInt(annotations?.['leasehold.dev/fence'] ?? 0);
  expect(token).toBeGreaterThan(world.storedToken('holder'));
}

it('a stored Pod keeps its lock until it ends, and gains the finalizer that its grace period of 0 needs', async () => {
  const world = await operated('pod-lock');
  expect([world.entries(), world.ungated()]).toEqual([['holder', 'next'], ['holder']]);
  expect(world.handler.store.get('pods', 'default/holder')?.metadata.finalizers).toEqual([
    'leasehold.dev/lock',
  ]);
  await world.exit('holder');
  expectGranted(world, 'next');
});

it('stored Pods keep their permits, and until=exited: ends one of them', async () => {
  const world = await operated('pod-lock-options');
  expect(world.ungated()).toEqual(['holder', 'second']);
  await world.exit('holder', 'Running');
  expect(world.entries().sort()).toEqual(['next', 'second']);
  expectGranted(world, 'next');
});

it('a stored Job keeps its lock beyond its Pods, until it has finished', async () => {
  const world = await operated('job-lock');
  for (const pod of ['batch-a', 'batch-b']) await world.exit(pod, 'Failed');
  await world.time.advance(60_000);
  expect(world.ungated()).toEqual([]);
  world.finish('batch', 'Failed');
  await world.time.advance(60_000);
  expectGranted(world, 'next');
});
