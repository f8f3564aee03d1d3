import type { PodProblemView } from '../../inspect/pod-locks.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';

/** A command, and the words that introduce it. */
interface RemedyCommand {
  readonly purpose: string;
  readonly command: string;
}

const RECREATE = '{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}';
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute';

type NamespacedPod = Pick<PodProblemView['pod'], 'namespace' | 'name'>;

export function deletePodCommand({ namespace, name }: NamespacedPod): string {
  return cmd`kubectl delete pod ${name} -n ${namespace}`;
}

export function describePodCommand({ namespace, name }: NamespacedPod): string {
  return cmd`kubectl describe pod ${name} -n ${namespace}`;
}

function listOperatorsCommand(): string {
  return cmd`kubectl get pods -A -l app.kubernetes.io/component=operator`;
}

/** Returns the commands that carry out the remedy of a problem, in order. */
export function podRemedyCommands({
  kind,
  pod,
}: Pick<PodProblemView, 'kind' | 'pod'>): RemedyCommand[] {
  const events = { purpose: "to see the Pod's Events", command: describePodCommand(pod) };
  const deletion = deletePodCommand(pod);
  switch (kind) {
    case 'invalid-request':
    case 'not-gated':
    case 'permits-disagree':
    case 'waits-for-itself':
      return [{ purpose: 'when the template is corrected, delete the Pod', command: deletion }];
    case 'rollout-deadlock':
      return [
        {
          purpose: 'to stop the old Pods first',
          command: cmd`kubectl patch deployment ${pod.deployment ?? ''} -n ${pod.namespace} --type merge -p ${RECREATE}`,
        },
      ];
    case 'holder-unschedulable':
    case 'holder-not-ready':
      return [events, { purpose: 'to pass the lock on', command: deletion }];
    case 'holder-node-lost':
      return [
        {
          purpose: 'only when the node is shut down',
          command: cmd`kubectl taint node ${pod.node ?? ''} ${OUT_OF_SERVICE}`,
        },
      ];
    case 'holder-missing':
      return [{ purpose: "to see the operator's Pods", command: listOperatorsCommand() }];
    case 'not-processed':
      return [events];
  }
}
