import { expect, onTestFinished, test } from 'vitest';
import { openCluster } from '../../../../src/kube/cluster.ts';
import { collectionPath } from '../../../../src/kube/lease/lease-list.ts';
import { errorOf } from '../../../../src/kube/status-error.ts';
import { useFixture } from '../../../support/fixture.ts';

const fixture = useFixture();

test('the rejections by RBAC and by a quota each name a remedy that works', async () => {
  const { cluster, namespace } = fixture();
  const rule = { apiGroups: ['coordination.k8s.io'], resources: ['leases'] };
  const kubeconfig = await fixture().user('newcomer', [{ ...rule, verbs: ['get'] }]);
  const { transport } = await openCluster({ kubeconfig });
  onTestFinished(() => transport.close());
  const create = async (): Promise<string> => {
    const body = { metadata: { generateName: 'x-' } };
    const outcome = await transport.request({
      method: 'POST',
      path: collectionPath(namespace),
      body,
    });
    return outcome.kind === 'done' ? 'done' : errorOf(outcome, 'create it').message;
  };
  await expect
    .poll(create)
    .toContain(
      `a Role in namespace ${namespace} with apiGroups ["coordination.k8s.io"], resources ["leases"], verbs ["create"]`,
    );
  await cluster.grant(namespace, { kind: 'User', name: 'newcomer' }, [
    { ...rule, verbs: ['create'] },
  ]);
  await expect.poll(create).toBe('done');

  const quotas = `/api/v1/namespaces/${namespace}/resourcequotas`;
  const hard = { 'count/leases.coordination.k8s.io': '0' };
  await cluster.expect('POST', quotas, { metadata: { name: 'few' }, spec: { hard } });
  // The API server enforces the status, and the test cluster has no controller that writes it.
  await cluster.expect('PATCH', `${quotas}/few/status`, { status: { hard, used: hard } });
  await expect.poll(create).toMatch(/rejected by ResourceQuota few .* raise that quota/);
  const raised = { 'count/leases.coordination.k8s.io': '10' };
  await cluster.expect('PATCH', `${quotas}/few/status`, { status: { hard: raised } });
  await expect.poll(create).toBe('done');
});
