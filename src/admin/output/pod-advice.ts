import { cmd, commandText } from '../../cli-runtime/output/command-line.ts';
import { deletion, holderDeletion } from '../../diagnosis/pod-locks/remedies.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import { isCopied } from '../../protocol/pod-lock/states.ts';

/** Returns `purpose` and the command that deletes the Pod of an entry, unless the entry may be a restored copy. */
export function deletePodAdvice(purpose: string, pod: EntryPod, lockNamespace: string): string {
  if (isCopied(pod, undefined, lockNamespace) === false) {
    const advice = `${purpose}: ${commandText(deletion(pod))}`;
    return pod.job
      ? `The Pod uses the lock for its whole Job. To stop the Job: ${commandText(holderDeletion(pod))}`
      : advice;
  }
  return `If this Lease is a copy that was restored from another namespace, the Pod uses the lock in that namespace, and can keep running. To see which lock the Pod uses: ${describePodCommand(pod)}`;
}

export function describePodCommand({
  namespace,
  name,
}: Pick<EntryPod, 'namespace' | 'name'>): string {
  return cmd`kubectl describe pod ${name} -n ${namespace}`;
}
