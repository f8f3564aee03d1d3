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

it('a tick that the released version has repeated without success stays unfinished', async () => {
  await using cluster = await MixedCluster.begin('current');
  const old = await cluster.join('released', 'old');
  const daily = ticksOf({ every: undefined, cron: DAILY_CRON, timeZone: undefined });
  const tick = new Date(daily.next(Date.UTC(2020, 0)) ?? NaN).toISOString();
  await old.call('manage', 'report', 'resume');
  await old.call('runTicks', 'report', '30m');

  const connection = ['--kubeconfig', cluster.kubeconfig];
  const trigger = cluster.start(
    'current',
    'trigger',
    'report',
    '--tick',
    tick,
    '--yes',
    ...connection,
  );
  await trigger.printed(/is running in old/);
  expect(await old.call('ticks', 1)).toEqual([tick]);
  await old.call('close');
  const described = cluster.start('current', 'describe', 'report', ...connection);
  await described.printed(new RegExp(`Unfinished ticks\\s+${tick.slice(0, 10)} \\S+ +failed`));
});

it('the released version keeps the queue of a job, and the checkout runs it', async () => {
  await using cluster = await MixedCluster.begin('current');
  const old = await cluster.join('released', 'old');
  const daily = ticksOf({ every: undefined, cron: DAILY_CRON, timeZone: undefined });
  const tick = new Date(daily.next(Date.UTC(2022, 0)) ?? NaN).toISOString();
  await old.call('manage', 'report', 'resume');
  await old.call('runTicks', 'report', '30m');

  const flags = ['--tick', tick, '--queue', '--yes', '--kubeconfig', cluster.kubeconfig];
  await cluster.start('current', 'trigger', 'report', ...flags).printed(/0\.15\.0 or later/);
  await old.call('manage', 'report', 'trigger');
  expect(await old.call('ticks', 1)).not.toContain(tick);

  const current = await cluster.join('current', 'new');
  await current.call('runTicks', 'report', '30m');
  expect(await current.call('ticks', 1)).toEqual([tick]);
});
