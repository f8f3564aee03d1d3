import { expect, it } from 'vitest';
import { TestCluster } from '../../../src/testing/index.ts';
import { TTL, must } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const SILENT_AFTER_MS = 7_500;

/** A group at rest, with its processes in the order of the ring. They renew `gapMs` after each other. */
async function ringOf(size: number, gapMs = 0) {
  const { world, time } = new World();
  const members = [];
  for (let index = 0; index < size; index += 1) {
    const process = world.process(`p${index}`);
    const { id } = await time.settled(process.groups.group('workers').join());
    members.push({ id, process });
    await time.advance(gapMs);
  }
  await time.advance(4 * TTL);
  const ring = members.sort((a, b) => (a.id < b.id ? -1 : 1)).map(({ process }) => process);
  return { world, time, ring };
}

it.each([
  [3, 0],
  [3, 700],
  [16, 0],
  [16, 700],
])(
  'one TTL pays for %i dead neighbors that renewed %i ms apart',
  { tags: 'long' },
  async (count, gapMs) => {
    const { world, time, ring } = await ringOf(count + 6, gapMs);
    for (const round of [ring.slice(1, 1 + count), ring.slice(1 + count, 4 + count)]) {
      for (const process of round) process.crash();
      await time.advance(SILENT_AFTER_MS + TTL + 3_000);
      expect(world.holders('workers')).toHaveLength(ring.filter(({ alive }) => alive).length);
      await time.advance(4 * TTL);
    }
  },
);

it('the shards of three dead neighbors have new owners within 25 s', async () => {
  await using cluster = new TestCluster();
  const pods = Array.from({ length: 6 }, (_, index) => cluster.process(`p${index}`));
  const owners = new Map<number, string>();
  for (const { leasehold, name } of pods) {
    void leasehold.shards('orders', { count: 12 }).run(({ shard }) => void owners.set(shard, name));
  }
  await cluster.advance('61s');
  const members = await cluster.settled(must(pods[0]).leasehold.group('orders.members').members());
  const ring = members.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const survivors = new Set(ring.slice(3).map(({ session }) => session.split('-')[0]));
  for (const pod of pods) if (!survivors.has(pod.name)) pod.crash();
  await cluster.advance('25s');
  expect(new Set(owners.values())).toEqual(survivors);
});

it('two paused neighbors cost one read of each other session, and no watch', async () => {
  const { world, time, ring } = await ringOf(8);
  const before = world.requests.length;
  const paused = ring.slice(1, 3);
  for (const { host } of paused) host.pause();
  await time.advance(9_000);
  for (const { host } of paused) host.resume();
  await time.advance(2 * TTL);
  const behind = ring.slice(3).map(({ name }) => name);
  const sent = world.requests
    .slice(before)
    .filter(({ process }) => process === ring[0]?.name)
    .filter(({ name }) => behind.some((one) => name.startsWith(`${one}-`)));
  expect(sent.map(({ verb }) => verb)).toEqual(behind.map(() => 'get'));
  expect(world.holders('workers')).toHaveLength(8);
});

it('a member observes only its two neighbors while nobody can renew', async () => {
  const { world, ring } = await ringOf(8);
  world.injectEach(({ verb }) => verb === 'replace', { kind: 'refuse', status: 429 });
  const observed = (await world.sentWithin(11_000))
    .filter(({ process, name }) => process === ring[0]?.name && name !== 'workers')
    .map(({ name }) => name.split('-')[0]);
  expect(new Set(observed)).toEqual(new Set(ring.slice(0, 3).map(({ name }) => name)));
});
