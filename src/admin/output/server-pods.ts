import { cmd } from '../../cli-runtime/output/command-line.ts';

/**
 * The kubectl commands that list and scale the Pods of a lock server, using the Helm chart's labels. `leasehold server`
 * is not suggested, because applications cannot reach a server that runs outside the cluster.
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
