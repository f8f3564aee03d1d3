import { expect, it } from 'vitest';
import { withoutBreaks } from '../breaks.ts';
import { MixedCluster, withoutTimes } from './mixed-cluster.ts';

it('a released client waits behind a reservation beyond the TTL of its entry, and gets the lock after unreserve', async () => {
  await using cluster = await MixedCluster.begin('current');
  const owned = ['prod', '--owner', 'alice'];
  const { output: token } = await cluster.run('current', 'reserve', ...owned, '--ttl', '5s');
  const waiter = await cluster.join('released', 'waiter');
  const granted = waiter.call('lock', 'prod');
  await waiter.call('waits', 'prod');
  const exec = (...flags: string[]) =>
    cluster.run('released', 'exec', 'prod', ...flags, '--', 'true');
  expect(await exec('--timeout', '12s')).toMatchObject({ code: 76 });
  expect(await exec('--try')).toMatchObject({ code: 75 });
  expect(await cluster.run('current', 'reserve', ...owned, '--try')).toMatchObject({
    code: 0,
    output: token,
  });

  const [released = {}, current] = await Promise.all(
    (['released', 'current'] as const).map(async (version) => {
      const { output } = await cluster.run(version, 'describe', 'prod', '-o', 'json');
      return JSON.parse(output, withoutTimes) as object;
    }),
  );
  expect(current).toMatchObject(withoutBreaks(released) as object);

  expect(await cluster.run('current', 'unreserve', ...owned)).toMatchObject({ code: 0 });
  expect(await granted).toBeGreaterThan(BigInt(token));
});
