import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { useFixture } from '../../../support/fixture.ts';
import { eventually } from '../../../../harness/process/program.ts';
import { applicationKubeconfig } from '../../../../harness/cluster/application.ts';
import { startElector } from '../../../../harness/cluster/elector.ts';
import { reportEnd } from '../../../integration/support/kubelet.ts';
import {
  operatorEnvironment,
  startSyncedOperator,
} from '../../../integration/support/synced-operator.ts';

const fixture = useFixture();
/** Long enough that no takeover in this test is caused by an expired Lease. */
const FOREVER_MS = 600_000;

// Two Pods run a plain client-go program, and the test kills the leader. The other Pod takes over as soon as the
// kubelet has reported the terminated container.
test('with only its documented permissions, the operator releases the Lease of a terminated client-go leader', async () => {
  const { cluster, namespace } = fixture();
  const environment = await operatorEnvironment(fixture());
  const kubeconfig = await applicationKubeconfig(cluster, namespace);
  const lease = (): Promise<Lease> => fixture().mustLease('controller');
  const { program: operator } = await startSyncedOperator(namespace, environment);
  const candidate = async (pod: string): ReturnType<typeof startElector> => {
    await cluster.createPod(namespace, pod, 'controller');
    return startElector({
      kubeconfigPath: kubeconfig,
      namespace,
      name: 'controller',
      // The identity format of controller-runtime: the hostname and a UUID.
      identity: `${pod}_${randomUUID()}`,
      leaseDurationMilliseconds: FOREVER_MS,
      renewDeadlineMilliseconds: FOREVER_MS / 2,
      retryPeriodMilliseconds: 200,
    });
  };
  await using first = await candidate('controller-0');
  await first.waitFor('started-leading');
  await cluster.expect('PATCH', `/api/v1/namespaces/${namespace}`, {
    metadata: { labels: { 'leasehold.dev/reclaim': 'enabled' } },
  });
  await using second = await candidate('controller-1');
  await second.waitFor('new-leader');
  await first.kill();
  const { spec } = await lease();
  expect(spec?.holderIdentity).toMatch(/^controller-0_/);
  // Wait for the next second, because the termination time of a container has a resolution of one second. If the last
  // renewal and the termination were in the same second, the operator could not tell which came first.
  const renewed = Date.parse(spec?.renewTime ?? '');
  await eventually('the next second', () => Date.now() >= renewed + 1_000);
  const containerID = await reportEnd(cluster, namespace, 'controller-0');
  await second.waitFor('started-leading');
  await operator.printed(new RegExp(`"event":"released".*"containerID":"${containerID}"`));
  await eventually('Events on the Lease and the Pod', async () => {
    const { items } = await cluster.expect<{
      items: { involvedObject: { name: string }; reason: string }[];
    }>('GET', `/api/v1/namespaces/${namespace}/events`);
    const about = items
      .filter(({ reason }) => reason === 'LeaderReleased')
      .map(({ involvedObject }) => involvedObject.name);
    return about.includes('controller') && about.includes('controller-0');
  });
  await eventually('the Lease of the second', async () => {
    return (await lease()).spec?.holderIdentity?.startsWith('controller-1_') ?? false;
  });
  expect((await lease()).spec).toMatchObject({ leaseTransitions: 1 });
  expect(await operator.end()).toMatchObject({ code: 0, errors: '' });
});
