import { expect, it } from 'vitest';
import { BOTH_WAYS } from './builds.ts';
import { Party } from './party.ts';

it.concurrent.for(BOTH_WAYS)(
  'a job can be paused, resumed, triggered and retried across the %s and %s versions',
  async ([first, second]) => {
    await using party = await Party.begin(first);
    const [a, b] = await Promise.all([party.join(first, 'a'), party.join(second, 'b')]);
    await a.asks('manage', 'paused', 'pause');
    expect(await b.asks('runDaily', 'paused')).toBe(false);
    await b.asks('manage', 'paused', 'resume');
    // A tick that was skipped during the pause is not run later.
    expect(await a.asks('runDaily', 'paused')).toBe(false);

    await a.asks('runFailing', 'failing');
    await b.asks('manage', 'failing', 'trigger');
    expect(await a.asks('tries', 2)).toEqual([1, 2]);
  },
);
