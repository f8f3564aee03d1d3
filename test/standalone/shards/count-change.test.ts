import { expect, it, onTestFinished } from 'vitest';
import { untilAborted, type Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';

/** A rollout from 4 shards to 8. Each customer is in one shard of each count, so the counts must never work together. */
function rollout() {
  const cluster = new TestCluster();
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  const working = { 4: 0, 8: 0 };
  let overlaps = 0;
  const member = (name: string, count: 4 | 8, stopMs = 4_000): Leasehold => {
    const { leasehold } = cluster.process(name);
    void leasehold.shards('orders', { count }).run(async ({ signal }) => {
      working[count] += 1;
      if (working[4] > 0 && working[8] > 0) overlaps += 1;
      await untilAborted(signal);
      await pause(leasehold.clock, stopMs);
      working[count] -= 1;
    });
    return leasehold;
  };
  const expectChangeover = async (): Promise<void> => {
    await cluster.advance('30s');
    expect({ overlaps, ...working }).toEqual({ overlaps: 0, 4: 0, 8: 8 });
    expect(cluster.holders('orders.members')).toEqual(['new']);
  };
  return { cluster, member, expectChangeover };
}

it.each([
  ['in turn', 30_000],
  ['together', 0],
])('a new count starts after the old members have stopped, if they leave %s', async (_, gapMs) => {
  const { cluster, member, expectChangeover } = rollout();
  const old = [member('a', 4), member('b', 4)];
  await cluster.advance('10s');
  member('new', 8);
  await cluster.advance('10s');
  for (const one of old) {
    void one.close();
    if (gapMs > 0) await cluster.advance(gapMs);
  }
  await expectChangeover();
});

it.each([
  ['the only old member is', ['a']],
  ['all old members are', ['a', 'b', 'c']],
])('a new count waits if it joins while %s stopping', async (_, names) => {
  const { cluster, member, expectChangeover } = rollout();
  const old = names.map((name) => member(name, 4));
  await cluster.advance('10s');
  for (const one of old) void one.close();
  await cluster.advance('500ms');
  member('new', 8);
  await expectChangeover();
});

it('a new count waits for a slow member that had left before it joined', async () => {
  const { cluster, member, expectChangeover } = rollout();
  const [slow, quick] = [member('slow', 4, 8_000), member('quick', 4, 0)];
  await cluster.advance('20s');
  void slow.close();
  await cluster.advance('1s');
  member('new', 8);
  await cluster.advance('2s');
  void quick.close();
  await expectChangeover();
});
