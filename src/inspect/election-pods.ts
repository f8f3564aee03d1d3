import { needsPodsSince } from '../diagnosis/elections.ts';
import { NamespacePods } from '../diagnosis/namespace-pods.ts';
import { collect } from '../kube/informer/collection.ts';
import type { Requests } from '../kube/transport/requests.ts';
import { observedPod } from '../protocol/observed-pod.ts';
import type { Facts } from './facts.ts';
import { withPageDeadline } from './pod-list.ts';
import type { Snapshot } from './snapshot.ts';
import type { ElectionView } from './views.ts';

/** The Pods of the namespaces in which the diagnosis of an election depends on them. */
export type ElectionPods = ReadonlyMap<string, NamespacePods>;

/** The elections whose diagnosis depends on Pods, by namespace. */
export function electionsNeedingPods(
  snapshot: Snapshot,
  facts: readonly Facts[] = snapshot.facts,
): Map<string, ElectionView[]> {
  const views = facts
    .flatMap((one) => (one.kind === 'election' && one.isOwn ? snapshot.view(one) : []))
    .filter((view) => needsPodsSince(view) !== undefined);
  return Map.groupBy(views, ({ namespace }) => namespace);
}

/** Sends one paged LIST for each namespace that needs it. Omits a namespace whose Pods cannot be listed. */
export async function readElectionPods(
  requests: Requests,
  snapshot: Snapshot,
  facts?: readonly Facts[],
): Promise<ElectionPods> {
  const all = new Map<string, NamespacePods>();
  for (const namespace of electionsNeedingPods(snapshot, facts).keys()) {
    const pods = await listNamespacePods(requests, namespace, snapshot.at);
    if (pods) all.set(namespace, pods);
  }
  return all;
}

/** Returns undefined if the Pods cannot be listed. */
export async function listNamespacePods(
  requests: Requests,
  namespace: string,
  now: number,
): Promise<NamespacePods | undefined> {
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const listed = await collect(withPageDeadline(requests), { path }, observedPod);
  return listed.kind === 'done' ? new NamespacePods(listed.body.items, now) : undefined;
}
