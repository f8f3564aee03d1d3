import { describe, expect, it } from 'vitest';
import { PROFILES, type Profile } from './history.ts';
import { simulate } from './simulation.ts';

/** The two bursts are one of each size. The single seeds reach rare races. */
const DEFAULT_SELECTION =
  'ordinary:1-20,obstacles:1-40,obstacles:583,faults:1-50,faults:652,burst:3-4';

/** `JOB_MODEL=faults:7` replays one history, and `JOB_MODEL=faults:1-1000` runs a range. Commas separate several. */
const selection = (process.env.JOB_MODEL ?? DEFAULT_SELECTION).split(',');

function historiesOf(range: string): [Profile, number][] {
  const [, name, first, last = first] = /^(\w+):(\d+)(?:-(\d+))?$/.exec(range) ?? [];
  const profile = PROFILES.find((one) => one === name);
  if (!profile)
    throw new Error(`JOB_MODEL has "${range}": use a value such as faults:7 or faults:1-1000`);
  const length = Number(last) - Number(first) + 1;
  return Array.from({ length }, (_, index) => [profile, Number(first) + index]);
}

describe('Pod and Job locks in a model of Kubernetes', () => {
  it.each(selection.flatMap(historiesOf))(
    'keep their invariants with JOB_MODEL=%s:%i',
    { tags: 'long' },
    async (profile, seed) => {
      const { violation, trace } = await simulate(profile, seed);
      expect(violation, trace.join('\n')).toBeUndefined();
    },
  );

  it('behave the same when a seed is replayed', async () => {
    expect(await simulate('faults', 1)).toEqual(await simulate('faults', 1));
  });
});
