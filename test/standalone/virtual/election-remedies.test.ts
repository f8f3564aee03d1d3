import { describe, expect, it } from 'vitest';
import type { ElectionOptions } from '../../../src/primitives/election/options.ts';
import { runCandidate, soleCandidate } from './world/candidates.ts';
import { MINUTE, on } from './world/helpers.ts';
import { World } from './world/world.ts';

const LONGER_DEADLINES: ElectionOptions = { leaseDuration: '45s', renewDeadline: '30s' };
const TRIPLED: ElectionOptions = { ...LONGER_DEADLINES, retryPeriod: '6s' };

describe.each([10, 500, 1_000, 1_500, 1_990])(
  'an outage that starts %i ms after a renewal',
  (delay) => {
    /** Returns how many terms the candidate has started by 5 s after the outage, and how many it has lost. */
    async function termsAfter(outage: number, options?: ElectionOptions) {
      const { world, time } = new World();
      const { process } = runCandidate(world, 'a', options);
      await time.advance(6_000 + delay);
      await world.outage(process, outage);
      await time.advance(5_000);
      return {
        won: process.eventsOf('leading').length,
        lost: process.eventsOf('leadership-lost').length,
      };
    }

    it('does not end the term if it lasts 6 s', async () => {
      expect(await termsAfter(6_000)).toEqual({ won: 1, lost: 0 });
    });

    it('ends the term if it lasts 10 s, and run() leads again within seconds', async () => {
      expect(await termsAfter(10_000)).toEqual({ won: 2, lost: 1 });
    });

    it('does not end the term if it lasts 10 s and all timings are tripled', async () => {
      expect(await termsAfter(10_000, TRIPLED)).toEqual({ won: 1, lost: 0 });
    });
  },
);

it.each<[string, ElectionOptions, boolean]>([
  ['loses its term if only leaseDuration and renewDeadline are raised', LONGER_DEADLINES, false],
  ['keeps its term if retryPeriod is raised too', TRIPLED, true],
])('a leader whose requests take 3 s %s', async (_, options, isKept) => {
  const { world, time, lead } = soleCandidate(options);
  const term = await time.settled(lead());
  world.injectEach(on('a'), { kind: 'slow', there: 1_500, back: 1_500 });
  await time.advance(2 * MINUTE);
  expect(term.valid).toBe(isKept);
});
