import { randomUUID } from 'node:crypto';
import { chart, template } from '../helm/helm.ts';
import type { Manifest } from '../helm/manifests.ts';
import type { ClusterAccess } from './access.ts';
import { LEASE_POLICY, PolicyDenials } from './policy-denials.ts';

const COLLECTIONS: Readonly<Record<string, string>> = {
  ValidatingAdmissionPolicy: 'validatingadmissionpolicies',
  ValidatingAdmissionPolicyBinding: 'validatingadmissionpolicybindings',
};

export interface OperatorAccount {
  readonly namespace: string;
  /** The name of the ServiceAccount, which must be permitted to create Leases. */
  readonly name: string;
  readonly token: string;
}

/**
 * Installs the chart's policies of `operator.limitWrites` for one ServiceAccount and its namespace, without the rest of
 * the chart.
 *
 * @param flags - those of the operator, such as `--pod-locks`
 * @returns a function that removes the policies, and throws if they have denied a request
 */
export async function limitWrites(
  cluster: ClusterAccess,
  { namespace, name, token }: OperatorAccount,
  flags: readonly string[] = [],
): Promise<() => Promise<void>> {
  const release = `limit-${randomUUID().slice(0, 8)}`;
  const operator = {
    limitWrites: true,
    namespaces: [namespace],
    serviceAccount: { name },
    podLockPolicies: { enabled: false },
    podLocks: flags.includes('--pod-locks'),
    jobLocks: flags.includes('--job-locks'),
    leaderLabel: flags.includes('--leader-label'),
  };
  const values = JSON.stringify({ operator });
  const policies = (await template(release, chart, ['-n', namespace, '-f', '-'], values))
    .filter(({ kind }) => kind in COLLECTIONS)
    // Policies take effect in the order of their creation, and only the one for Leases is probed.
    .toSorted((a, b) => Number(isForLeases(a)) - Number(isForLeases(b)));
  for (const policy of policies) await cluster.expect('POST', collectionOf(policy), policy);
  const denials = new PolicyDenials(cluster, new RegExp(`^${release}-`));
  await denials.untilEnforced(namespace, token);
  return async () => {
    for (const policy of policies) {
      await cluster.expect('DELETE', `${collectionOf(policy)}/${policy.metadata.name}`);
    }
    await denials.check();
  };
}

function isForLeases({ metadata }: Manifest): boolean {
  return LEASE_POLICY.test(metadata.name);
}

function collectionOf({ kind }: Manifest): string {
  return `/apis/admissionregistration.k8s.io/v1/${COLLECTIONS[kind] ?? ''}`;
}
