import { describe, expect, test } from 'vitest';
import type { Outcome } from '../../../src/kube/outcome.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import { checkOperatorPermissions } from '../../../src/operator/permissions.ts';
import type { PolicyRule } from '../../../harness/cluster/objects.ts';
import { useTools } from './fixture.ts';
import { render, renderFile } from '../../../harness/helm/helm.ts';
import { find } from '../../../harness/helm/manifests.ts';

/**
 * Permissions that the operator does not check at startup, because the operator can run without them. Without `settle`,
 * the guard does not let the operator release the locks of other processes. Without `patch`, repeated Events are not
 * aggregated.
 */
const OPTIONAL = ['coordination.k8s.io leases settle', ' events patch'];
const DEFAULTS = { podLocks: true, jobLocks: true };

useTools();

describe('the roles of the operator', () => {
  test.each([
    ['by default', {}],
    ['with leaderLabel', { leaderLabel: true }],
    ['without jobLocks', { jobLocks: false }],
    ['without podLocks', { podLocks: false, jobLocks: false }],
  ])(
    'grant exactly the permissions that the operator checks at startup, plus the optional permissions (%s)',
    async (_, features) => {
      const manifests = await renderFile(JSON.stringify({ operator: features }));
      const checked = await permissionsChecked(undefined, { ...DEFAULTS, ...features });
      const { rules } = find(manifests, 'ClusterRole', 'leasehold-operator');
      expect(permissionsOf(rules)).toEqual([...checked(''), ...OPTIONAL].sort());
      const own = find(manifests, 'Role', 'leasehold-operator-election');
      expect(own.metadata.namespace).toBe('leasehold');
      expect(permissionsOf(own.rules)).toEqual(checked('leasehold'));
    },
  );

  test('are limited to operator.namespaces if that is set', async () => {
    const manifests = await render('--set', 'operator.namespaces={billing,shop}');
    const roles = manifests.filter(
      ({ kind, metadata }) => kind === 'Role' && metadata.name === 'leasehold-operator',
    );
    expect(roles.map(({ metadata }) => metadata.namespace)).toEqual(['billing', 'shop']);
    const checked = await permissionsChecked(['billing', 'shop'], DEFAULTS);
    for (const { metadata, rules } of roles) {
      const here = checked(metadata.namespace ?? '');
      expect(permissionsOf(rules)).toEqual([...here, ...OPTIONAL].sort());
    }
    const bindings = manifests.filter(({ kind }) => kind === 'ClusterRoleBinding');
    expect(bindings.map(({ metadata }) => metadata.name)).toEqual(['leasehold-operator-reviews']);
  });

  test.each([
    ['rbac.roles=false', true],
    ['operator.namespaces={billing,shop}', true],
    ['operator.namespaces={billing}', false],
    ['operator.namespaces={billing,shop},rbac.roles=false', false],
    ['operator.podLocks=false', false],
  ])('given %s, permit SubjectAccessReviews: %s', async (values, isPermitted) => {
    const manifests = await render('--set', values);
    const permissions = manifests.flatMap(({ rules }) => permissionsOf(rules));
    expect(permissions.includes('authorization.k8s.io subjectaccessreviews create')).toBe(
      isPermitted,
    );
  });

  test.each([
    ['operator.podLocks=false', true],
    ['operator.namespaces={billing}', true],
    ['operator.podLocks=false,operator.namespaces={billing}', false],
  ])('given %s, permit reading Nodes: %s', async (values, isPermitted) => {
    const manifests = await render('--set', values);
    const permissions = manifests.flatMap(({ rules }) => permissionsOf(rules));
    expect(permissions.includes(' nodes get')).toBe(isPermitted);
  });
});

/** Returns the permissions that the operator checks at startup, by namespace. '' means all namespaces. */
async function permissionsChecked(
  namespaces: readonly string[] | undefined,
  features: Parameters<typeof checkOperatorPermissions>[3],
): Promise<(namespace: string) => string[]> {
  const checked: (readonly [string, string])[] = [];
  const requests: Requests = {
    request<T>({ body }: KubeRequest): Promise<Outcome<T>> {
      const { spec } = body as {
        spec: { resourceAttributes: Readonly<Record<string, string | undefined>> };
      };
      const { namespace = '', group, resource, subresource, verb } = spec.resourceAttributes;
      const target = [resource, subresource].filter(Boolean).join('/');
      checked.push([namespace, [group, target, verb].join(' ')]);
      const answer = { kind: 'done', body: { status: { allowed: true } }, serverTime: undefined };
      return Promise.resolve(answer as Outcome<T>);
    },
    openWatch: () => Promise.reject(new Error('a review is no watch')),
    close: () => undefined,
  };
  await checkOperatorPermissions(requests, namespaces, 'leasehold', features);
  return (namespace) =>
    checked.flatMap(([where, what]) => (where === namespace ? [what] : [])).sort();
}

function permissionsOf(rules: readonly PolicyRule[] = []): string[] {
  const all = rules.flatMap(({ apiGroups, resources, verbs }) =>
    apiGroups.flatMap((group) =>
      resources.flatMap((resource) => verbs.map((verb) => `${group} ${resource} ${verb}`)),
    ),
  );
  return all.sort();
}
