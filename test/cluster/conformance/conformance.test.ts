/**
 * `transcript.ts` masks the values that necessarily differ between two servers: uids, resourceVersions (except their
 * order), timestamps (except their format), generated suffixes and continue tokens. The comparison also ignores:
 *
 * - all fields of a Pod except its metadata, node, images and phase (`cases/pods.ts`), because kube-apiserver sets the
 *   others by defaulting and admission;
 * - the conditions and managedFields of a Namespace (`cases/namespaces.ts`);
 * - the addresses of a Service (`cases/others.ts`);
 * - the document that `Invalid value: ...` quotes when the result of a patch is invalid;
 * - bookmarks, except those that end the initial events, and the last one of a watch in one case;
 * - stale reads: `seenByCache` (`objects.ts`) lets the cache of kube-apiserver catch up before each read with
 *   `resourceVersion=0`, and the embedded server never returns stale data.
 */
import { beforeAll, describe, expect, it } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { sharedCluster, sharedInitialVersion } from '../../../harness/cluster/shared.ts';
import { serverVersion } from '../../../harness/cluster/version.ts';
import { compactionCases } from './cases/compaction.ts';
import { cases } from './cases/index.ts';
import { compare, named, Server } from './compare.ts';

const version = await serverVersion(await sharedCluster());
let apiServer: ApiServer;
let real: Server;
let embedded: Server;

beforeAll(async () => {
  real = Server.real(await sharedCluster());
  apiServer = await ApiServer.start({ initialResourceVersion: sharedInitialVersion });
  embedded = Server.embedded(apiServer);
  return async () => {
    real.close();
    embedded.close();
    await apiServer.stop();
  };
});

describe.concurrent('the embedded API server responds like kube-apiserver', () => {
  it.each(named(cases, version))('%s', async (_, conformance) =>
    compare(conformance, version, real, embedded),
  );
});

it('has at least 400 conformance cases, with unique names', () => {
  const names = [...cases, ...compactionCases].map(({ name }) => name);
  expect(names.length).toBeGreaterThanOrEqual(400);
  expect(new Set(names).size).toBe(names.length);
});
