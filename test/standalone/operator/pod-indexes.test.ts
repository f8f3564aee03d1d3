import { expect, it } from 'vitest';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';

it("the operator's indexes follow the creation, scheduling, relabeling and deletion of Pods", async () => {
  const world = new PodLockWorld();
  const { pods, lockingPods } = (await world.operate()).operator.cache;
  const requesting = (): string[] => [...lockingPods.requesting()].map(({ name }) => name);
  const isNode = (): boolean => pods.known('other').isNode('node');
  await world.gated('first', { permits: '2' });
  await world.gated('second', { permits: '2' });
  expect(requesting()).toEqual(['first', 'second']);
  expect(isNode()).toBe(false);

  await world.start('first');
  await world.start('second');
  const metadata = { labels: { 'leasehold.dev/lock': null } };
  await world.patch('/api/v1/namespaces/default/pods/first', { metadata });
  await world.remove('second');
  expect(requesting()).toEqual([]);
  expect(isNode()).toBe(true);
  expect(pods.findByName('default', 'first')).toMatchObject({ node: 'node' });
  expect(pods.findByName('other', 'first')).toBeUndefined();
  expect(pods.findByName('default', 'second')).toBeUndefined();

  await world.remove('first');
  expect(isNode()).toBe(false);
});
