import { describe, expect, it } from 'vitest';
import { untilAborted } from '../../../src/util/abort.ts';
import { TTL, must } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

/** Three members have lost their sessions and removed their entries. Only `a` can create a new session. */
async function afterOutage() {
  const { world, time, a, b, c } = new World();
  const members = [a, b, c];
  for (const { shards } of members)
    void shards.shards('orders', { count: 6 }).run(({ signal }) => untilAborted(signal));
  await time.advance(10_000);
  const kept = new Set(['a', 'b', 'c']);
  world.injectEach(({ verb, process }) => verb === 'create' && kept.has(process), {
    kind: 'refuse',
    status: 503,
  });
  for (const { host } of members) host.cut = true;
  await time.advance(2 * TTL);
  for (const { host } of members) host.cut = false;
  await time.runUntil(() => world.store.peek('orders.members') === undefined, 10 * TTL);
  const since = time.now;
  kept.delete('a');
  await time.runUntil(() => a.eventsOf('member-joined').length === 2, 4 * TTL);
  const started = (): number[] =>
    members.map((one) => one.eventsOf('shard-started').filter(({ at }) => at > since).length);
  return { time, kept, started };
}

describe('a member that rejoins before the others', () => {
  it('starts only its share of the shards if they return soon', async () => {
    const { time, kept, started } = await afterOutage();
    await time.advance(4_000);
    kept.clear();
    await time.advance(TTL);
    expect(started()).toEqual([2, 2, 2]);
  });

  it('starts all shards after 15 s if they stay away', async () => {
    const { time, started } = await afterOutage();
    await time.advance(14_000);
    expect(started()).toEqual([0, 0, 0]);
    await time.advance(2_000);
    expect(started()).toEqual([6, 0, 0]);
  });
});

it('a new member watches the sessions of all earlier members, but of later ones only as neighbors', async () => {
  const { world, time } = new World();
  const processes = Array.from({ length: 8 }, (_, index) => world.process(`p${index}`));
  for (const { groups } of processes) await time.settled(groups.group('workers').join());
  await time.advance(2_000);
  const watched = (index: number): number =>
    world.requests.filter(
      ({ process, verb, name }) =>
        process === must(processes[index]).name && verb === 'watch' && name !== 'workers',
    ).length;
  expect([watched(0), watched(7)]).toEqual([2, 7]);
});

describe('a member that rejoins without an outage', () => {
  it('does not wait for a member that has left meanwhile', async () => {
    const { time, a, b } = new World();
    const leaving = new AbortController();
    const work = ({ signal }: { signal: AbortSignal }) => untilAborted(signal);
    void a.shards.shards('orders', { count: 6 }).run(work);
    void b.shards.shards('orders', { count: 6 }).run(work, { signal: leaving.signal });
    await time.advance(10_000);
    a.host.pause();
    await time.advance(2 * TTL);
    leaving.abort();
    await time.advance(TTL);
    const since = time.now;
    a.host.resume();
    await time.advance(5_000);
    expect(a.eventsOf('shard-started').filter(({ at }) => at > since)).toHaveLength(6);
  });
});
