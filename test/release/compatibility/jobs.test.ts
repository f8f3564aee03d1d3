import { expect, it } from 'vitest';
import { BOTH_WAYS } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

it.concurrent.for(BOTH_WAYS)(
  'a job can be paused, resumed, triggered and retried across the %s and %s versions',
  async ([first, second]) => {
    await using cluster = await MixedCluster.begin(first);
    const [a, b] = await Promise.all([cluster.join(first, 'a'), cluster.join(second, 'b')]);
    await a.call('manage', 'paused', 'pause');
    expect(await b.call('runDaily', 'paused')).toBe(false);
    await b.call('manage', 'paused', 'resume');
    // A tick that was skipped during the pause is not run later.
    expect(await a.call('runDaily', 'paused')).toBe(false);

    await a.call('runFailing', 'failing');
    await b.call('manage', 'failing', 'trigger');
    expect(await a.call('tries', 2)).toEqual([1, 2]);
  },
);
