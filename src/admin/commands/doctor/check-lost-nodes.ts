import {
  diagnoseLostNode,
  type HolderPlacement,
  type SuspectHolder,
} from '../../../diagnosis/lost-nodes.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import { suspectHolders } from '../../../inspect/suspect-holders.ts';
import { readNode } from '../../../kube/nodes.ts';
import { isMissing } from '../../../kube/outcome.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import { podHealth, seemsOnLostNode } from '../../../protocol/pod-lock/pod-health.ts';
import { objectAt, text } from '../../../util/lenient-json.ts';
import { mapConcurrently } from '../../../util/map-concurrently.ts';
import { findingOf, type Finding } from './finding.ts';

const MAX_HOLDERS = 20;
const CONCURRENT_READS = 8;

/** Reports the holders on lost nodes. Reads the Pod and the Node of each holder that seems to have stopped. */
export async function checkLostNodes(requests: Requests, snapshot: Snapshot): Promise<Finding[]> {
  const holders = suspectHolders(snapshot).slice(0, MAX_HOLDERS);
  const findings = await mapConcurrently(holders, CONCURRENT_READS, async (holder) => {
    const placement = await readPlacement(requests, holder);
    const problem = placement && diagnoseLostNode(holder, placement);
    if (!problem) return [];
    return [
      findingOf('lost-node', problem, snapshot.at, { problem: problem.kind, pod: holder.pod.name }),
    ];
  });
  return findings.flat();
}

/** Returns undefined if the Pod cannot be read, or has no node. */
async function readPlacement(
  requests: Requests,
  { pod }: SuspectHolder,
): Promise<HolderPlacement | 'missing' | undefined> {
  const path = `/api/v1/namespaces/${pod.namespace}/pods/${encodeURIComponent(pod.name)}`;
  const read = await requests.request({ method: 'GET', path });
  if (read.kind !== 'done') return isMissing(read) ? 'missing' : undefined;
  const metadata = objectAt(read.body, 'metadata');
  if (pod.uid !== undefined && metadata.uid !== pod.uid) return 'missing';
  const spec = objectAt(read.body, 'spec');
  const node = text(spec.nodeName);
  if (node === '') return undefined;
  return {
    node,
    state: await readNode(requests, node),
    seemsLost: seemsOnLostNode(podHealth(spec, objectAt(read.body, 'status'))),
    isTerminating: text(metadata.deletionTimestamp) !== '',
  };
}
