import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { applyGuard, Guarded, guardDirectories } from '../../../harness/cluster/guarded.ts';
import { client, until } from '../../../harness/cluster/helpers.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { manifestsOf } from '../../../harness/docs/manifests.ts';
import type { Manifest } from '../../../harness/helm/manifests.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { findRelease, RELEASE_DIRECTORY } from '../../../harness/util/released-build.ts';
import * as current from '../../../src/index.ts';
import { marksIn } from '../../../src/protocol/arrival-marks.ts';
import { mergePatch } from '../../../src/testing/api-server/patch.ts';
import { LABELLED_HANDOVERS, serveLongQueue } from '../../integration/crowds/busy-lock.ts';
import { primitives } from '../../integration/across-primitives/primitives.ts';
import { mixedCrowd, takeTurns } from '../../release/compatibility/mixed-crowd.ts';
import { create, entry, lock, session } from './leases.ts';
import { manyCallers } from './many-callers.ts';

/** Tests libraries and guards of different versions together. Each guard has its own namespaces on one server. */

const RELEASE_LABEL = 'example.com/release';

let cluster: Cluster;

beforeAll(findRelease, 900_000);

beforeAll(async () => {
  cluster = await startCluster();
  return () => cluster.stop();
});

beforeAll(async () => {
  const directories = await guardDirectories(cluster);
  const patterns = directories.map((name) => `${RELEASE_DIRECTORY}/deploy/${name}/*.yaml`);
  await applyGuard(
    cluster,
    manifestsOf(...patterns).map((one) => scopedTo('released', one)),
  );
});

/** Gives an object a unique name, and restricts a binding to the namespaces of this guard. The rules stay unchanged. */
function scopedTo(guard: string, manifest: Manifest): Manifest {
  const renamed = { ...manifest, metadata: { name: `${manifest.metadata.name}-${guard}` } };
  if (!manifest.kind.endsWith('PolicyBinding')) return renamed;
  const { policyName } = manifest.spec as { policyName: string };
  const namespaceSelector = { matchLabels: { [RELEASE_LABEL]: guard } };
  const change = {
    policyName: `${policyName}-${guard}`,
    matchResources: { namespaceSelector },
  };
  return { ...renamed, spec: mergePatch(manifest.spec, change) };
}

async function namespaceUnder(guard: string): Promise<string> {
  const namespace = await cluster.createNamespace();
  const metadata = { labels: { [RELEASE_LABEL]: guard } };
  await cluster.expect('PATCH', `/api/v1/namespaces/${namespace}`, { metadata });
  return namespace;
}

describe('under the released guard', () => {
  let guarded: Guarded;

  describe('with clients that share a user', () => {
    beforeAll(async () => {
      guarded = await Guarded.enforce(cluster, await namespaceUnder('released'));
    });
    primitives(() => {
      const { namespace } = guarded;
      return {
        cluster,
        namespace,
        join: (identity, ttl) => client(cluster, namespace, { identity, ttl }),
      };
    });
  });

  describe('with many callers of one principal', () => {
    beforeAll(async () => {
      guarded = await Guarded.enforce(cluster, await namespaceUnder('released'));
    });
    manyCallers(() => guarded);
  });
});

test('under the released guard, a long queue is served in order and with labels', async () => {
  const guarded = await Guarded.enforce(cluster, await namespaceUnder('released'));
  const handovers = await serveLongQueue(guarded, async (name) => {
    const { kubeconfig } = await guarded.pod(name);
    return (await client(cluster, guarded.namespace, { kubeconfig })).leasehold;
  });
  expect(handovers).toEqual(LABELLED_HANDOVERS);
});

describe.for([
  { guard: 'current', root: '.', isMarked: true },
  { guard: 'current-before-1.36', root: '.', isMarked: false },
  { guard: 'released-before-1.36', root: RELEASE_DIRECTORY, isMarked: false },
])('under the guard $guard', ({ guard, root, isMarked }) => {
  beforeAll(async () => {
    const directories = isMarked ? await guardDirectories(cluster) : ['guard'];
    const manifests = manifestsOf(...directories.map((name) => `${root}/deploy/${name}/*.yaml`));
    await applyGuard(
      cluster,
      manifests.map((one) => scopedTo(guard, one)),
    );
  });

  test('a crowd of current and released clients queues with marks, and takes turns', async () => {
    const guarded = await Guarded.enforce(cluster, await namespaceUnder(guard));
    const released = (await import(`${RELEASE_DIRECTORY}/dist/index.js`)) as typeof current;
    const clients = await mixedCrowd(released, 24, async (identity) => ({
      kubeconfig: (await guarded.pod(identity)).kubeconfig,
      namespace: guarded.namespace,
    }));
    const first = await clients[0]?.lock('crowded').acquire();
    const turns = takeTurns(clients.slice(1), 'crowded');
    await until(
      () => guarded.read('crowded'),
      (lease) => lease !== undefined && marksIn(lease).length > 0,
    );
    await first?.release();
    await turns;
  });

  test('a released client removes a dead holder, and takes turns with a current client', async () => {
    const guarded = await Guarded.enforce(cluster, await namespaceUnder(guard));
    const dead = await guarded.pod('dead');
    const { name, uid = '' } = (await session(dead)).metadata;
    const record = await create(
      dead,
      lock({ [`holder.leasehold.dev/${name}-1`]: entry(dead, name, { uid }) }),
    );
    await guarded.force({ spec: { holderIdentity: '' } }, name);
    const lockOf = async ({ connect }: typeof current, identity: string) => {
      const { kubeconfig } = await guarded.pod(identity);
      const { namespace } = guarded;
      const leasehold = await connect({
        kubeconfig,
        namespace,
        identity,
        ttl: LONG_TTL,
        onEvent: () => undefined,
      });
      onTestFinished(() => leasehold.close());
      return leasehold.lock(record.metadata.name);
    };
    const released = (await import(`${RELEASE_DIRECTORY}/dist/index.js`)) as typeof current;
    const [older, newer] = [await lockOf(released, 'older'), await lockOf(current, 'newer')];

    let held = await older.acquire();
    for (const next of [newer, older]) {
      const waiting = next.acquire();
      await until(
        () => newer.status(),
        ({ queue }) => queue.length === 1,
      );
      const { fence } = held;
      await held.release();
      held = await waiting;
      expect(held.fence).toBeGreaterThan(fence);
    }
  });
});
