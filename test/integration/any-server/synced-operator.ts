import { Program, eventually } from '../../../harness/process/program.ts';

/**
 * The RBAC rules from docs/operations/operator.md, for a namespaced Role. They include the rules for the operator's own leader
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
