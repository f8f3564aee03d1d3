import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import type * as Library from '../../../src/index.ts';
import type * as Testing from '../../../src/testing/index.ts';
import { PACKAGES } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

const load = createRequire(import.meta.url);

it('a crowd of released and current clients takes turns, with growing tokens', async () => {
  const { ApiServer } = load(join(PACKAGES.current, 'dist/testing/index.js')) as typeof Testing;
  await using server = await ApiServer.start();
  await using mixed = await MixedCluster.on();
  const { kubeconfig } = mixed;
  await writeFile(kubeconfig, server.kubeconfig());
  const clients = await Promise.all(
    Array.from({ length: 48 }, (_, index) => {
      const version = index % 2 === 0 ? 'released' : 'current';
      const { connect } = load(join(PACKAGES[version], 'dist/index.js')) as typeof Library;
      return connect({ kubeconfig, identity: `${version}-${String(index)}`, ttl: LONG_TTL });
    }),
  );

  let fences: readonly bigint[] = [];
  await Promise.all(
    clients.map(async (client) => {
      await client.lock('crowded').run(async ({ fence }) => {
        const before = fences;
        await setImmediate();
        fences = [...before, fence];
      });
      await client.close();
    }),
  );
  expect(new Set(fences).size).toBe(clients.length);
  expect(fences).toEqual(fences.toSorted((a, b) => (a < b ? -1 : 1)));
});
