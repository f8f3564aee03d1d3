import { expect, it } from 'vitest';
import { ticksOf } from '../../../src/protocol/ticks.ts';
import { DAILY_CRON } from '../../support/daily.ts';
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

it('the released version neither runs nor retries a repeat, and runs no tick again after a restart', async () => {
  await using cluster = await MixedCluster.begin('current');
  const [old, next] = await Promise.all([
    cluster.join('released', 'old'),
    cluster.join('current', 'next'),
  ]);
  const daily = ticksOf({ every: undefined, cron: DAILY_CRON, timeZone: undefined });
  const tick = new Date(daily.next(Date.UTC(2020, 0)) ?? NaN).toISOString();
  expect(await old.call('runDaily', 'report')).toBe(true);
  await old.call('runTicks', 'report', '0s');

  const flags = ['--tick', tick, '--yes', '--kubeconfig', cluster.kubeconfig];
  const trigger = cluster.start('current', 'trigger', 'report', ...flags);
  await trigger.printed(/The run was requested/);
  // The run of an ordinary trigger shows that the old replica has seen the request.
  await old.call('manage', 'report', 'trigger');
  const triggered = await old.call('ticks', 1);
  await next.call('runTicks', 'report', '30m');
  expect(await next.call('ticks', 1)).toEqual([tick]);
  await trigger.printed(/is running in next/);
  await next.call('close');

  // The repeat has failed, and has a retry left.
  const restarted = await cluster.join('released', 'restarted');
  expect(await restarted.call('failDaily', 'report')).toBe(false);
  expect(await old.call('ticks', 1)).toEqual(triggered);
  await old.call('close');
  await restarted.call('runTicks', 'report', '0s');
  const current = await cluster.join('current', 'current');
  await current.call('runTicks', 'report', '0s');
  expect(await current.call('ticks', 1)).toEqual([tick]);
  expect(await restarted.call('ticks', 0)).toEqual([]);
});
