import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import type * as Library from '../../../src/index.ts';
import { PACKAGES } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

const load = createRequire(import.meta.url);

it('a crowd of released and current clients takes turns, with growing tokens', async () => {
  // The API server needs a process of its own. Node accepts one connection per turn of its event loop, so handshakes
  // would time out in a loop that also runs all clients.
  await using mixed = await MixedCluster.begin('current');
  const { kubeconfig } = mixed;
  const clients = [];
  for (let index = 0; index < 48; index += 1) {
    const version = index % 2 === 0 ? 'released' : 'current';
    const { connect } = load(join(PACKAGES[version], 'dist/index.js')) as typeof Library;
    clients.push(
      await connect({ kubeconfig, identity: `${version}-${String(index)}`, ttl: LONG_TTL }),
    );
  }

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
