import { expect, test } from 'vitest';
import { leasePath } from '../../../../harness/cluster/helpers.ts';
import { readPage } from '../../../../harness/docs/tables.ts';
import { LONG_TTL } from '../../../../harness/util/durations.ts';
import { connect } from '../../../../src/index.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { useFixture } from '../../../support/fixture.ts';

const MANAGER = 'kustomize-controller';
const SSA = 'kustomize.toolkit.fluxcd.io/ssa';

const fixture = useFixture();

/**
 * Imitates one reconciliation of Flux: unless the policy is `Merge`, it first adopts the fields of kubectl and of
 * `before-first-apply`. See `cleanupMetadata` in fluxcd/pkg/ssa.
 */
async function reconcile(annotations: Readonly<Record<string, string>>): Promise<Lease> {
  const { cluster, namespace } = fixture();
  const path = `${leasePath(namespace, 'orders')}?fieldManager=${MANAGER}`;
  const { managedFields = [] } = (await fixture().mustLease('orders')).metadata;
  const adopted = managedFields.find(({ manager = '' }) =>
    /^(kubectl|before-first-apply)/.test(manager),
  );
  if (adopted && annotations[SSA] !== 'Merge') {
    const others = managedFields.filter((one) => one !== adopted && one.manager !== MANAGER);
    const value = [...others, { ...adopted, manager: MANAGER, operation: 'Apply' }];
    const patch = [{ op: 'replace', path: '/metadata/managedFields', value }];
    await cluster.expect('PATCH', path, patch, { contentType: 'application/json-patch+json' });
  }
  const manifest = {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name: 'orders', annotations },
  };
  return cluster.expect<Lease>('PATCH', `${path}&force=true`, manifest, {
    contentType: 'application/apply-patch+yaml',
  });
}

test.each([true, false])(
  'a Lease of kubectl create keeps its leader under an imitated Flux only with the documented annotation: %s',
  async (isAnnotated) => {
    const { cluster, environment, namespace } = fixture();
    await cluster.expect('POST', `${leasePath(namespace)}?fieldManager=kubectl-create`, {
      metadata: { name: 'orders' },
    });
    await using leasehold = await connect({ kubeconfig: environment.KUBECONFIG, namespace });
    const election = leasehold.election('orders', { ttl: LONG_TTL });
    await election.acquire();
    const [, key = '', value = ''] =
      /`(\S+\/ssa): (\w+)`/.exec(readPage('docs/operations/install.md')) ?? [];
    const annotations = {
      'kustomize.toolkit.fluxcd.io/prune': 'disabled',
      ...(isAnnotated && { [key]: value }),
    };
    // The first apply gives the existing fields to `before-first-apply`.
    await reconcile(annotations);
    const { spec } = await reconcile(annotations);
    expect(spec?.holderIdentity).toBe(isAnnotated ? election.identity : undefined);
  },
);
