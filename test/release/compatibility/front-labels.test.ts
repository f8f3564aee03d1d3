import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterAccess } from '../../../harness/cluster/access.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import type * as Library from '../../../src/index.ts';
import type * as Testing from '../../../src/testing/index.ts';
import { BUSY_LOCK, BusyLock } from '../../integration/any-server/busy-lock.ts';
import { connectionTo } from '../../integration/embedded/connection.ts';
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
  // The clients `x`, `y` and `z` have the released version. The clients from `e` to `h` ask for labels.
  await lock.enqueue('abxcdeyfgzh', 'be', (identity) => {
    const version = 'xyz'.includes(identity) ? 'released' : 'current';
    const { connect } = load(join(PACKAGES[version], 'dist/index.js')) as typeof Library;
    return connect({ kubeconfig, identity, ttl: LONG_TTL });
  });

  expect(await lock.serve(6)).toEqual([
    { holder: 'b', queue: 'xcdeyfgzh', labels: '' },
    { holder: 'x', queue: 'cdeyfgzhb', labels: '' },
    { holder: 'c', queue: 'deyfgzhb', labels: '' },
    { holder: 'd', queue: 'eyfgzhb', labels: 'e' },
    { holder: 'e', queue: 'yfgzhb', labels: 'ef' },
    // One write changes the labels, rejoins, and grants the lock to a released client.
    { holder: 'y', queue: 'fgzhbe', labels: 'fg' },
  ]);

  const { code, output, errors } = await mixed.run('released', 'describe', BUSY_LOCK);
  expect(code, errors).toBe(0);
  expect(output).toMatch(/^Holder +y-[0-9a-f]{8}/m);
  const waiters = [...output.matchAll(/^ +\d +([a-z])-[0-9a-f]{8} /gm)].map(([, name]) => name);
  expect(waiters.join(''), output).toBe('fgzhbe');

  expect(await lock.serve()).toEqual([
    { holder: 'f', queue: 'gzhbe', labels: 'fg' },
    { holder: 'g', queue: 'zhbe', labels: 'gh' },
    { holder: 'z', queue: 'hbe', labels: 'bh' },
    // A released holder keeps the labels unchanged, so `e` gets its label one handover later.
    { holder: 'h', queue: 'be', labels: 'bh' },
    { holder: 'b', queue: 'e', labels: 'be' },
    { holder: 'e', queue: '', labels: 'e' },
  ]);
});
