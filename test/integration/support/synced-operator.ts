import { onTestFinished } from 'vitest';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { podOf } from '../../../harness/cluster/application.ts';
import { limitWrites } from '../../../harness/cluster/limit-writes.ts';
import type { PolicyRule } from '../../../harness/cluster/objects.ts';
import { hasAdmissionPolicies } from '../../../harness/cluster/shared.ts';
import { Program, eventually } from '../../../harness/process/program.ts';

/**
 * The RBAC rules from docs/operations/permissions.md, for a namespaced Role. They include the rules for the operator's own leader
 * election.
 */
export const OPERATOR_RULES = [
  { apiGroups: [''], resources: ['pods'], verbs: ['list', 'watch'] },
  { apiGroups: [''], resources: ['events'], verbs: ['create'] },
  { apiGroups: [''], resources: ['namespaces'], verbs: ['get'] },
  {
    apiGroups: ['coordination.k8s.io'],
    resources: ['leases'],
    verbs: ['get', 'list', 'watch', 'create', 'update', 'patch', 'delete'],
  },
];

/**
 * Creates the Pod and the ServiceAccount `operator` with these permissions, and returns the Pod's environment. On a real
 * API server, the chart's policies limit the account's writes, and the test fails if they deny one.
 *
 * @param flags - those of the operator, such as `--pod-locks`
 */
export async function operatorEnvironment(
  { cluster, namespace }: { readonly cluster: ClusterAccess; readonly namespace: string },
  rules: readonly PolicyRule[] = OPERATOR_RULES,
  ...flags: readonly string[]
): Promise<{ KUBECONFIG: string }> {
  const name = 'operator';
  await cluster.grant(namespace, { kind: 'ServiceAccount', name, namespace }, rules);
  const { token, kubeconfig } = await podOf(cluster, namespace, name, name);
  if (hasAdmissionPolicies) {
    onTestFinished(await limitWrites(cluster, { namespace, name, token }, flags));
  }
  return { KUBECONFIG: kubeconfig };
}

/**
 * Starts an operator replica for one namespace, and waits until its informers have synced. Tests depend on the sync:
 * the operator frees a container's locks immediately only if a watch event reports the termination.
 *
 * @returns the process, and the base URL of its probes and metrics
 */
export async function startSyncedOperator(
  namespace: string,
  environment: Readonly<Record<string, string>>,
): Promise<{ program: Program; url: string }> {
  const program = Program.start(
    ['operator', '-n', namespace, '--election-namespace', namespace, '--port', '0'],
    environment,
  );
  const [, port = ''] = await program.printed(/"event":"started","port":(\d+)/);
  const url = `http://127.0.0.1:${port}`;
  await eventually('a replica that is synced', async () => {
    return (await fetch(`${url}/readyz`)).status === 200;
  });
  return { program, url };
}
