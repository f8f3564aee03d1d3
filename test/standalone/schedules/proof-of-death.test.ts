import { describe, expect, it } from 'vitest';
import type { JobOptions } from '../../../src/primitives/schedule/options.ts';
import { withEnd } from '../../../src/protocol/schedule-writes.ts';
import { parseSchedule, startOf } from '../../../src/protocol/schedule.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import { MINUTE, must, on, sessionsIn } from '../support/world/helpers.ts';
import { UNTIL_FIRST_MS } from '../support/world/job-runners.ts';
import { World } from '../support/world/world.ts';

const LONG_TTL = { ttl: 300 };

/** Process `a` dies in the first run, and its session is deleted. The second tick has just become due. */
async function withDeletedSession(options: JobOptions) {
  const { world, time, crew } = new World();
  crew.work = (_, { signal }) => untilAborted(signal);
  const dying = crew.start('a', options, LONG_TTL);
  await time.advance(UNTIL_FIRST_MS + MINUTE + 1_000);
  const session = must(sessionsIn(world)[0]);
  dying.crash();
  world.store.removeByHand(session);
  const standby = crew.start('b', options, LONG_TTL);
  const endRun = () => {
    const record = parseSchedule(must(world.store.peek('report')));
    const end = { ended: standby.host.wall(), outcome: 'lost', message: undefined } as const;
    world.store.replace(withEnd(record, { ...startOf(must(record.run)), ...end }, end.ended));
  };
  const runnersAfter = async (duration: number) => {
    await time.advance(duration);
    return crew.done.map(({ by }) => by);
  };
  return { world, session, standby, endRun, runnersAfter };
}

describe.each<JobOptions>([
  { every: '1m', atMost: '1h' },
  { every: '1m', atMost: '1h', catchUp: 'skip' },
])('a standby of the job %j that finds the session of a run deleted', (options) => {
  it('waits for a TTL while the record lists that run', async () => {
    const { runnersAfter } = await withDeletedSession(options);
    expect(await runnersAfter(5 * MINUTE - 1_000)).toEqual(['a']);
    expect(await runnersAfter(2_000)).toEqual(['a', 'b']);
  });

  it('continues as soon as that run is recorded as lost, and leaves no timer behind', async () => {
    const { world, standby, endRun, runnersAfter } = await withDeletedSession(options);
    expect(await runnersAfter(5_000)).toEqual(['a']);
    endRun();
    expect(await runnersAfter(500)).toEqual(['a', 'b']);
    await world.time.settled(standby.close());
    expect(standby.host.timers).toBe(0);
  });

  it('continues within 15 s of the end of that run if its watch is dead', async () => {
    const { standby, endRun, runnersAfter } = await withDeletedSession(options);
    expect(await runnersAfter(5_000)).toEqual(['a']);
    for (const watch of standby.requests.watches) watch.silence();
    endRun();
    expect(await runnersAfter(15_000)).toEqual(['a', 'b']);
  });

  it('lets a slow read of the session finish if that run ends meanwhile', async () => {
    const { world, session, endRun, runnersAfter } = await withDeletedSession(options);
    world.injectEach(on('b', 'get', session), { kind: 'slow', there: 0, back: 900 });
    await world.time.advance(200);
    endRun();
    expect(await runnersAfter(500)).toEqual(['a']);
    expect(await runnersAfter(500)).toEqual(['a', 'b']);
  });
});
