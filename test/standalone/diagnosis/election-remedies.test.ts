import { describe, expect, it } from 'vitest';
import type { ElectionOptions } from '../../../src/primitives/election/options.ts';
import { runCandidate } from '../support/world/candidates.ts';
import { World } from '../support/world/world.ts';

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

    it('does not end the term if it lasts 7.5 s', async () => {
      expect(await termsAfter(7_500)).toEqual({ won: 1, lost: 0 });
    });

    it('ends the term if it lasts 10 s, and run() leads again within seconds', async () => {
      expect(await termsAfter(10_000)).toEqual({ won: 2, lost: 1 });
    });

    it('does not end the term if it lasts 42 s and the ttl is a minute', async () => {
      expect(await termsAfter(42_000, { ttl: '1m' })).toEqual({ won: 1, lost: 0 });
    });
  },
);
