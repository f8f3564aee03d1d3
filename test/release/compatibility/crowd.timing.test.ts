/** All clients share one thread. On a busy machine their TLS handshakes time out, and the retries keep it saturated. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { TESTED_COMMITS } from '../../../harness/util/releases.ts';
import * as current from '../../../src/index.ts';
import { directoryOf, findReleased } from './builds.ts';

const load = createRequire(import.meta.url);

beforeAll(findReleased, 900_000);

it.for(TESTED_COMMITS)(
  'a crowd of current clients and those of %s takes turns, with growing tokens',
  async (commit) => {
    const released = load(join(directoryOf(commit), 'dist/index.js')) as typeof current;
    const cluster = await sharedCluster();
    const namespace = await cluster.createNamespace();
    const kubeconfig = await applicationKubeconfig(cluster, namespace);
    const clients = [];
    for (let index = 0; index < 24; index += 1) {
      for (const [version, { connect }] of Object.entries({ released, current })) {
        const identity = `${version}-${String(index)}`;
        const client = await connect({ kubeconfig, namespace, identity, ttl: LONG_TTL });
        onTestFinished(() => client.close());
        clients.push(client);
      }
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
  },
);
