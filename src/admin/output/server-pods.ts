import { cmd } from '../../cli-runtime/output/command-line.ts';

/**
 * Returns kubectl commands that list and scale the Pods of a lock server. The commands select by the Helm chart's
 * labels. Running `leasehold server` locally is not suggested, because applications cannot reach a server outside the
 * cluster.
 */
export function serverPods(
  server: string,
  namespace: string,
): { readonly show: string; readonly add: string } {
  const which = ['-n', namespace, '-l', `leasehold.dev/server=${server}`];
  return {
    show: cmd`kubectl get deployments,pods ${which}`,
    add: cmd`kubectl scale deployment ${which} --replicas=3`,
  };
}
