import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterAccess } from '../../../harness/cluster/access.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import type * as Library from '../../../src/index.ts';
import type * as Testing from '../../../src/testing/index.ts';
import { BUSY_LOCK, BusyLock } from '../../integration/crowds/busy-lock.ts';
import { connectionTo } from '../../integration/support/connection.ts';
import { PACKAGES } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

/** Unlike `import()`, this loads a build without Vite's slow transformation. */
const load = createRequire(import.meta.url);

it('released clients keep their turn in a queue with front labels, and the released CLI describes the lock', async () => {
  const { ApiServer } = load(join(PACKAGES.current, 'dist/testing/index.js')) as typeof Testing;
  await using server = await ApiServer.start();
  await using mixed = await MixedCluster.on();
  const { kubeconfig } = mixed;
  await writeFile(kubeconfig, server.kubeconfig());
  const cluster = new ClusterAccess(connectionTo(server, kubeconfig));
  onTestFinished(() => cluster.close());

  await using lock = await BusyLock.watch({ cluster, namespace: 'default' });
  // The clients `x`, `y` and `z` have the released version. The clients from `i` to `l` ask for labels.
  await lock.enqueue('abxcdefghiyjkzl', 'bci', (identity) => {
    const version = 'xyz'.includes(identity) ? 'released' : 'current';
    const { connect } = load(join(PACKAGES[version], 'dist/index.js')) as typeof Library;
    return connect({ kubeconfig, identity, ttl: LONG_TTL, checkPermissions: false });
  });

  expect(await lock.serve(10)).toEqual([
    { holder: 'b', queue: 'xcdefghiyjkzl', labels: '' },
    { holder: 'x', queue: 'cdefghiyjkzlb', labels: '' },
    { holder: 'c', queue: 'defghiyjkzlb', labels: '' },
    { holder: 'd', queue: 'efghiyjkzlbc', labels: '' },
    { holder: 'e', queue: 'fghiyjkzlbc', labels: '' },
    { holder: 'f', queue: 'ghiyjkzlbc', labels: '' },
    { holder: 'g', queue: 'hiyjkzlbc', labels: 'i' },
    { holder: 'h', queue: 'iyjkzlbc', labels: 'iy' },
    { holder: 'i', queue: 'yjkzlbc', labels: 'ijy' },
    // One write changes the labels, rejoins, and grants the lock to a released client.
    { holder: 'y', queue: 'jkzlbci', labels: 'jky' },
  ]);

  const { code, output, errors } = await mixed.run('released', 'describe', BUSY_LOCK);
  expect(code, errors).toBe(0);
  expect(output).toMatch(/^Holder +y-[0-9a-f]{8}/m);
  const waiters = [...output.matchAll(/^ +\d +([a-z])-[0-9a-f]{8} /gm)].map(([, name]) => name);
  expect(waiters.join(''), output).toBe('jkzlbci');

  expect(await lock.serve()).toEqual([
    { holder: 'j', queue: 'kzlbci', labels: 'jkz' },
    { holder: 'k', queue: 'zlbci', labels: 'klz' },
    { holder: 'z', queue: 'lbci', labels: 'blz' },
    { holder: 'l', queue: 'bci', labels: 'bcl' },
    { holder: 'b', queue: 'ci', labels: 'bc' },
    { holder: 'c', queue: 'i', labels: 'c' },
    { holder: 'i', queue: '', labels: '' },
  ]);
});
