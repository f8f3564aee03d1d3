import { setTimeout as sleep } from 'node:timers/promises';
import { installOperator } from '../harness/pods/operator.ts';
import { rollOut } from '../harness/pods/rollout.ts';
import type { Line } from '../harness/pods/story.ts';
import { eventually } from '../harness/process/program.ts';
import type { World } from '../harness/pods/world.ts';
import { median, sum } from '../harness/util/statistics.ts';

const probeMilliseconds = 50;
/** Candidates are young if they have stood for half as long as the leader: longer than an update takes twice. */
const settledMilliseconds = 20_000;

/** What a rolling update has cost those who need a leader: milliseconds. */
export interface Update {
  /** For each leader that ended, from the end of its work until its Lease was free. */
  readonly releases: readonly number[];
  /** For each, from then until the work of the next one began. */
  readonly successions: readonly number[];
  /** For which nobody led, in all. */
  readonly leaderless: number;
  /** Median of a bare write to the API server, from this process, meanwhile. */
  readonly write: number;
}

/**
 * Replaces three replicas that elect a leader.
 *
 * @param isOperated - whether an operator labels the leader, which is replaced last then
 */
export async function rollingUpdate(world: World, isOperated: boolean): Promise<Update> {
  if (isOperated) await installOperator(world, '--set', 'operator.leaderLabel=true');
  await world.runDeployment('app', 'lead', 3);
  await world.story.untilTold('connected', 3);
  await world.story.untilTold('leads');
  const old = await world.pods('app');
  await sleep(settledMilliseconds);
  const write = await writesDuring(world, () => rollOut(world, 'app'));
  const leader = await eventually('a leader of the new Pods', async () => {
    const holder = (await world.lease('leader'))?.spec?.holderIdentity ?? '';
    return (await world.pods('app')).find((name) => holder.startsWith(name));
  });
  await world.story.until('its lead', ({ pod, event }) => pod === leader && event === 'leads');
  // Each Pod tells by a stream of its own.
  await world.story.untilEnded(old);
  const terms = world.story.told('leads').sort((a, b) => Number(a.fence) - Number(b.fence));
  const [releases, successions] = [[] as number[], [] as number[]];
  for (const [index, { at }] of terms.slice(1).entries()) {
    const { pod, fence } = terms[index] as Line;
    const told = (what: string): number =>
      world.story.told(what).find((line) => line.pod === pod && (line.fence ?? fence) === fence)
        ?.at ?? Number.NaN;
    const free = told('leadership-released');
    releases.push(free - told('led'));
    successions.push(at - free);
  }
  return { releases, successions, leaderless: sum(releases) + sum(successions), write };
}

/** The median of the writes that are sent, one after the other, while something else goes on. */
async function writesDuring(world: World, act: () => Promise<void>): Promise<number> {
  await world.create('/api/v1', 'configmaps', { metadata: { name: 'probe' } });
  const path = `${world.path('/api/v1', 'configmaps')}/probe`;
  const took: number[] = [];
  const acting = new AbortController();
  const probing = (async () => {
    while (!acting.signal.aborted) {
      const startedAt = performance.now();
      const data = { at: String(startedAt) };
      await world.client.expect(
        'PATCH',
        path,
        { data },
        { contentType: 'application/merge-patch+json' },
      );
      took.push(performance.now() - startedAt);
      await sleep(probeMilliseconds);
    }
  })();
  try {
    await act();
  } finally {
    acting.abort();
  }
  await probing;
  return median(took);
}
