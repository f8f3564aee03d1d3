import { expect, onTestFinished, test, vi } from 'vitest';
import { DELETE_PAGE_SIZE } from '../../../harness/cluster/access.ts';
import { inBatches, leaseNames, leasePath } from '../../../harness/cluster/helpers.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';

async function openCluster() {
  const cluster = await sharedCluster();
  onTestFinished(() => {
    cluster.close();
  });
  return cluster;
}

test('deleteNamespace deletes a large collection with one request for each page', async () => {
  const cluster = await openCluster();
  const namespace = await cluster.createNamespace();
  const path = leasePath(namespace);
  const names = Array.from({ length: 2 * DELETE_PAGE_SIZE + 1 }, (_, i) => `lease-${i}`);
  await inBatches(names, (name) => cluster.expect('POST', path, { metadata: { name } }));

  const request = vi.spyOn(cluster, 'request');
  await cluster.deleteNamespace(namespace);
  expect(request.mock.calls.filter(([, target]) => target.startsWith(path))).toHaveLength(3);
  expect(await leaseNames(cluster, namespace)).toEqual([]);
});

test('the error of a request that times out names the request', async () => {
  const cluster = await openCluster();
  const endless = `${leasePath('default')}?watch=true`;
  await expect(
    cluster.request('GET', endless, undefined, { timeoutMilliseconds: 100 }),
  ).rejects.toThrow(`GET ${endless} timed out after 100 ms`);
});
