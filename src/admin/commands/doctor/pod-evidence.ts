import { confirmationKey } from '../../../diagnosis/pod-locks/kinds.ts';
import { unreadyHolders } from '../../../diagnosis/pod-locks/unready-holders.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import { eventsOfPod } from '../../../inspect/surroundings.ts';
import { readNode } from '../../../kube/nodes.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import { mapConcurrently } from '../../../util/map-concurrently.ts';
import { suspectedProblems, type PodEvidence } from './check-pod-locks.ts';

const MAX_PODS = 20;
const CONCURRENT_READS = 8;
const ERROR_REASONS = ['LockFailed', 'LockForbidden'];

/** Notes which problems a second read must confirm, and reads why the operator has not processed their Pods. */
export async function readPodEvidence(
  requests: Requests,
  snapshot: Snapshot,
): Promise<PodEvidence> {
  const problems = suspectedProblems(snapshot).map(({ problem }) => problem);
  const unprocessed = problems.filter(({ kind }) => kind === 'not-processed').slice(0, MAX_PODS);
  const errors = new Map<string, string>();
  await Promise.all(
    unprocessed.map(async ({ pod }) => {
      const events = await eventsOfPod(requests, pod);
      const last = events?.findLast(({ reason }) => ERROR_REASONS.includes(reason));
      if (last) errors.set(pod.uid, last.message);
    }),
  );
  const lostNodes = await readLostNodes(requests, snapshot);
  return { suspected: new Set(problems.map(confirmationKey)), errors, lostNodes };
}

async function readLostNodes(
  requests: Requests,
  { podLocks }: Snapshot,
): Promise<Map<string, number>> {
  const names = new Set(unreadyHolders(podLocks.locks).map(({ pod }) => pod.node));
  const lost = await mapConcurrently([...names], CONCURRENT_READS, async (name) => {
    const since = (await readNode(requests, name))?.notReadySince;
    return since === undefined ? undefined : ([name, since] as const);
  });
  return new Map(lost.filter((one) => one !== undefined));
}
