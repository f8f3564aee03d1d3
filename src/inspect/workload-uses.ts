import type { PodLockProblem } from '../diagnosis/pod-locks/kinds.ts';
import type { Facts } from './facts.ts';
import type { WorkloadFacts } from './read-workload.ts';
import type { Snapshot } from './snapshot.ts';
import type { EntryView } from './views.ts';

interface Relation {
  readonly relation: 'holds' | 'waits' | 'leads' | 'runs';
  /** The place of the workload's first waiter in the queue of a lock, starting at 1. */
  readonly position?: number;
}

/** A Lease that a workload uses, by the label of its Pods or through their programs. */
export interface Use extends Relation {
  readonly snapshot: Snapshot;
  readonly facts: Facts;
}

type Party = Partial<Pick<EntryView, 'pod' | 'podLock'>>;

export function usesOf(workload: WorkloadFacts, snapshot: Snapshot): Use[] {
  const { kind, name, namespace, jobs, pods } = workload;
  const names = new Set(kind === 'Pod' ? [name] : pods.map((pod) => pod.name));
  const relationsTo = (facts: Facts): Relation[] => {
    const isOwn = ({ pod, podLock }: Party): boolean =>
      podLock
        ? podLock.namespace === namespace &&
          (names.has(podLock.name) || jobs.has(podLock.job ?? ''))
        : facts.namespace === namespace && names.has(pod ?? '');
    switch (facts.kind) {
      case 'lock': {
        const view = snapshot.view(facts);
        const position = [...view.queue, ...(view.pods?.beyondQueue ?? [])].findIndex(isOwn) + 1;
        const holds: Relation[] = view.holders.some(isOwn) ? [{ relation: 'holds' }] : [];
        return position === 0 ? holds : [...holds, { relation: 'waits', position }];
      }
      case 'election': {
        // By convention, an identity is the Pod's name, optionally with an underscore and a suffix.
        const isLeader =
          pods.some(({ uid }) => uid === facts.leaderPod?.uid) ||
          isOwn({ pod: facts.leader?.split('_')[0] ?? null });
        return isLeader ? [{ relation: 'leads' }] : [];
      }
      case 'schedule':
        return isOwn(snapshot.view(facts).run ?? {}) ? [{ relation: 'runs' }] : [];
      case 'state':
        return snapshot.view(facts).queue.some(isOwn) ? [{ relation: 'waits' }] : [];
      case 'session':
      case 'server':
      case 'other':
        return [];
    }
  };
  return snapshot.facts.flatMap((facts) =>
    relationsTo(facts).map((relation) => ({ ...relation, snapshot, facts })),
  );
}

/** The problems of the workload's Pods that none of its locks shows, such as an invalid request or a lost lock. */
export function problemsBeside(
  uses: readonly Use[],
  { pods }: WorkloadFacts,
  { podLocks }: Snapshot,
): PodLockProblem[] {
  const uids = new Set(pods.map(({ uid }) => uid));
  return podLocks
    .problems()
    .filter(({ problem }) => uids.has(problem.pod.uid))
    .filter(
      ({ lock }) =>
        !uses.some(
          ({ facts }) => facts.lease === lock?.lease && facts.namespace === lock.namespace,
        ),
    )
    .map(({ problem }) => problem);
}
