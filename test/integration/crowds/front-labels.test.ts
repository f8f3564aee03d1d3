import { expect, it, onTestFinished } from 'vitest';
import { openCluster } from '../../../src/kube/cluster.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { LeaseView } from '../../../src/kube/lease/lease-view.ts';
import { versionOf, type Lease } from '../../../src/protocol/lease.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { client, leasePath } from '../../../harness/cluster/helpers.ts';
import { useFixture } from '../../support/fixture.ts';
import { FRONT, LABELLED_HANDOVERS, serveLongQueue } from './busy-lock.ts';

const fixture = useFixture();

it('a long queue is served in order, the labels follow its front, and a rejoin is one write', async () => {
  const { cluster, namespace } = fixture();
  const connect = async () => (await client(cluster, namespace)).leasehold;
  expect(await serveLongQueue(fixture(), connect)).toEqual(LABELLED_HANDOVERS);
});

it.for(['before', 'after'])(
  'a filtered view that starts %s its label is set is synced while the label is set, and never reports the Lease as missing',
  async (start) => {
    const { cluster, namespace } = fixture();
    const label = `${FRONT}0123abcd`;
    const patch = (labels: object): Promise<Lease> =>
      cluster.expect('PATCH', leasePath(namespace, 'busy'), { metadata: { labels } });
    const { transport } = await openCluster({ kubeconfig: cluster.kubeconfigPath });
    const api = leaseApi(transport, namespace, 60_000);
    const view = new LeaseView(api, 'busy', { clock: systemClock(), random: Math.random });
    onTestFinished(() => {
      view.stopWatch();
      transport.close();
    });
    const reportedNames = new Set<string | undefined>();
    view.subscribe(() => reportedNames.add(view.state()?.lease?.metadata.name));
    const expectSynced = async (lease: Lease): Promise<void> => {
      await expect.poll(() => view.synced && view.version).toBe(versionOf(lease));
      expect(view.state()?.lease?.metadata.labels).toEqual(lease.metadata.labels);
    };

    await fixture().create({ metadata: { name: 'busy' }, spec: {} });
    await view.read();
    if (start === 'before') view.startWatch(label);
    const labelled = await patch({ [label]: '' });
    if (start === 'after') view.startWatch(label);
    await expectSynced(labelled);
    await expectSynced(await patch({ other: 'changed' }));

    await patch({ [label]: null });
    await expect.poll(() => view.synced).toBe(false);
    expect(view.watchFailure).toBeUndefined();

    await expectSynced(await patch({ [label]: '' }));
    expect([...reportedNames]).toEqual(['busy']);
  },
);
