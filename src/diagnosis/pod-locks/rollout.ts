import { mayHoldBeside } from '../../protocol/mode.ts';
import { isLockPaused } from '../../protocol/permits.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import type { Workload } from '../../protocol/application.ts';
import type { LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import type { PodLockState } from '../../protocol/pod-lock/states.ts';
import type { Command, Remedy, RemedyStep } from '../problem.ts';
import { DEPLOYMENT_REMEDY } from '../workloads/rollout.ts';
import type { Holder } from './holder.ts';
import { podProblem, REACTION_MS, type PodLockProblem } from './kinds.ts';

const ALL_UNAVAILABLE = { strategy: { rollingUpdate: { maxUnavailable: '100%' } } };
/** The gated Pods of other nodes count as unavailable, so a lower limit would never replace the holder. */
const NO_SURGE = {
  updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: '100%' } },
};

/**
 * Detects a rolling update that keeps the holders until another Pod is ready, which needs their lock. Pods do not show
 * which revision is the new one: a Pod of the old revision may have been created last.
 */
export function rolloutDeadlock(
  { lock, options, pod }: Holder,
  holders: readonly Holder[],
  now: number,
): PodLockProblem | undefined {
  const { name, record, waiting } = lock;
  const { workload } = pod;
  if (!workload || !holdsForLife(options) || isLockPaused(record?.resized)) return undefined;
  const isOtherRevision = (other: LockingPod): boolean =>
    areSiblings(pod, other) && other.workload?.revision !== workload.revision;
  const siblings = holders.filter((holder) => areSiblings(pod, holder.pod));
  const isProgressing = siblings.some(
    (other) =>
      other.pod.deletionDeadline !== undefined ||
      now - (other.entry.since ?? now) < REACTION_MS ||
      (isOtherRevision(other.pod) && !other.pod.isReady),
  );
  // Report each workload once, for its first holder.
  if (isProgressing || siblings[0]?.pod !== pod) return undefined;
  const isMixed = siblings.some((other) => isOtherRevision(other.pod));
  const blocked = waiting.find((other) =>
    isMixed ? areSiblings(pod, other) : isOtherRevision(other),
  );
  if (!blocked || now - blocked.createdAt < REACTION_MS) return undefined;
  // If the Pod can hold the lock beside its siblings, it waits only for other holders.
  const queued = record?.queue.find((entry) => podOfEntry(entry)?.uid === blocked.uid);
  const entries = siblings.map(({ entry }) => entry);
  if (queued && mayHoldBeside(entries, queued, record?.resized)) return undefined;
  const holding = siblings.map((holder) => holder.pod);
  const blocker =
    holding.find((one) => one.workload?.revision !== blocked.workload?.revision) ?? pod;
  const replicas = [...waiting.filter((other) => areSiblings(pod, other)), ...holding];
  return podProblem('rollout-deadlock', blocked, {
    cause: `the rolling update of ${workload.kind} ${workload.name} is deadlocked: Pod ${blocked.name} cannot become ready while Pod ${blocker.name} of another revision holds lock ${name}`,
    remedy: remedyFor(workload, pod.namespace, replicas),
  });
}

/**
 * Advice for a waiting replica of a StatefulSet. By default, a StatefulSet replaces no Pod while one is unready, so its
 * Pods do not show whether an update is stuck.
 */
export function standbyHint(lock: PodLockState, pod: LockingPod): Remedy | undefined {
  if (pod.workload?.kind !== 'StatefulSet') return undefined;
  const holding = lock.record?.holders.map(podOfEntry).flatMap((options) => {
    const holder = options && lock.findPod(options.uid);
    return holder && holdsForLife(options) && areSiblings(pod, holder) ? [holder] : [];
  });
  if (!holding?.length) return undefined;
  const replicas = [...lock.waiting.filter((other) => areSiblings(pod, other)), ...holding];
  const text = `StatefulSet ${pod.workload.name} cannot roll out while this Pod waits. To update its Pods, delete them`;
  return [{ text, command: deletionOfAll(replicas, pod.namespace) }];
}

/** A Pod may be missing for a moment, because its controller is replacing it. */
function deletionOfAll(pods: readonly LockingPod[], namespace: string): Command {
  const names = pods.map(({ name }) => name);
  return ['kubectl', 'delete', 'pod', ...names, '-n', namespace, '--ignore-not-found'];
}

function holdsForLife({ untilReady, atMostSeconds }: Holder['options']): boolean {
  return !untilReady && atMostSeconds === undefined;
}

function areSiblings(a: LockingPod, b: LockingPod): boolean {
  return (
    a.namespace === b.namespace &&
    a.workload?.kind === b.workload?.kind &&
    a.workload?.name === b.workload?.name
  );
}

function remedyFor(
  { kind, name }: Workload,
  namespace: string,
  replicas: readonly LockingPod[],
): Remedy {
  const patch = (spec: object): RemedyStep => ({
    text: 'to stop the old Pods first',
    command: [
      'kubectl',
      'patch',
      kind.toLowerCase(),
      name,
      '-n',
      namespace,
      '--type',
      'merge',
      '-p',
      JSON.stringify({ spec }),
    ],
  });
  switch (kind) {
    case 'Deployment':
      return [{ text: DEPLOYMENT_REMEDY }, patch(ALL_UNAVAILABLE)];
    case 'DaemonSet':
      return [
        { text: "set the DaemonSet's maxSurge to 0, and its maxUnavailable to 100%" },
        patch(NO_SURGE),
      ];
    case 'StatefulSet':
      return [
        {
          text: "delete the StatefulSet's Pods, so that they are recreated at the new revision. To avoid this deadlock, do not run more replicas than the lock allows holders",
        },
        {
          text: 'to recreate the Pods',
          command: deletionOfAll(replicas, namespace),
        },
      ];
  }
}
