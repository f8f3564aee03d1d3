import { expect, it } from 'vitest';
import { CrowdedWorld } from '../support/world/crowded.ts';
import { must, on, sessionOf } from '../support/world/helpers.ts';

/** The first two intervals between the writes of a Lease, in milliseconds. */
function intervalsOf({ requests }: CrowdedWorld, process: string, lease: string): number[] {
  const times = (['create', 'replace'] as const).flatMap((verb) =>
    requests.filter(on(process, verb, lease)).map(({ at }) => at),
  );
  return [0, 1].map((index) => Math.round(must(times[index + 1]) - must(times[index])));
}

it('sessions that begin together first renew after 0.5 to 1 intervals, and then regularly', async () => {
  const world = new CrowdedWorld();
  const processes = world.spawn(20);
  for (const process of processes) void process.acquire(process.name);
  await world.time.advance(11_000);
  const intervals = processes.map(({ name }) =>
    intervalsOf(world, name, sessionOf(world, name).metadata.name),
  );
  const halfSeconds = intervals.map(([first]) => Math.floor(must(first) / 500));
  expect(new Set(halfSeconds)).toEqual(new Set([5, 6, 7, 8, 9]));
  expect(new Set(intervals.map(([, second]) => second))).toEqual(new Set([5_000]));
});

it('a term first renews after a whole interval', async () => {
  const world = new CrowdedWorld();
  await world.time.settled(world.a.lead(world.a.election('x')));
  await world.time.advance(11_000);
  expect(intervalsOf(world, 'a', 'x')).toEqual([2_000, 2_000]);
});
