import { expect, it } from 'vitest';
import { BOTH_WAYS } from './builds.ts';
import { Party } from './party.ts';

it.concurrent.for(BOTH_WAYS)(
  'a job of the %s version is paused, triggered and tried again by one of the %s',
  async ([first, second]) => {
    await using party = await Party.begin(first);
    const [a, b] = await Promise.all([party.join(first, 'a'), party.join(second, 'b')]);
    await a.asks('manage', 'paused', 'pause');
    expect(await b.asks('runDaily', 'paused')).toBe(false);
    await b.asks('manage', 'paused', 'resume');
    // That tick was skipped for good.
    expect(await a.asks('runDaily', 'paused')).toBe(false);

    await a.asks('runFailing', 'failing');
    await b.asks('manage', 'failing', 'trigger');
    expect(await a.asks('tries', 2)).toEqual([1, 2]);
  },
);
