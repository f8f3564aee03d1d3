import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { startElector } from '../../../harness/cluster/elector.ts';

const directory = useDirectory();

it('client-go candidates elect a leader on the embedded API server, and take over after the leader releases the Lease', async () => {
  await using server = await ApiServer.start();
  const kubeconfigPath = directory('kubeconfig');
  await writeFile(kubeconfigPath, server.kubeconfig());
  const candidate = async (identity: string): ReturnType<typeof startElector> =>
    startElector({
      kubeconfigPath,
      namespace: 'default',
      name: 'elected',
      identity,
      leaseDurationMilliseconds: 120_000,
      renewDeadlineMilliseconds: 115_000,
      retryPeriodMilliseconds: 200,
      releaseOnCancel: true,
    });
  await using first = await candidate('first');
  await first.waitFor('started-leading');
  await using second = await candidate('second');
  expect((await second.waitFor('new-leader')).leader).toBe('first');
  await first.quit();
  await second.waitFor('started-leading');
  const lease = server.handler.store.get('leases', 'default/elected');
  expect(lease?.spec).toMatchObject({ holderIdentity: 'second', leaseTransitions: 1 });
});
