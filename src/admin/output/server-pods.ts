import { cmd } from '../../cli-runtime/output/command-line.ts';

/**
 * Commands that show and add the Pods of a lock server, as the Helm chart labels them. `leasehold server` is no help there:
 * applications cannot reach a server that somebody starts outside of the cluster.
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
