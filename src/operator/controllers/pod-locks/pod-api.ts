import { isConflict, isMissing } from '../../../kube/outcome.ts';
import { errorOf, unlessNotFound } from '../../../kube/status-error.ts';
import type { Requests } from '../../../kube/transport/transport.ts';
import {
  lockingPod,
  POD_LOCK_FIELD_MANAGER,
  type LockingPod,
} from '../../../protocol/pod-lock/locking-pod.ts';
import { FENCE_ANNOTATION } from '../../../protocol/pod-lock/request.ts';

type PodName = Pick<LockingPod, 'namespace' | 'name' | 'uid'>;

/** Reads a Pod from the API server, bypassing all caches. Returns undefined if no Pod with this uid exists. */
export async function readPod(
  requests: Requests,
  owner: PodName,
): Promise<{ pod: LockingPod; serverTime: number | undefined } | undefined> {
  const outcome = await requests.request({ method: 'GET', path: pathOf(owner) });
  const read = unlessNotFound(outcome, `Pod ${owner.name}`);
  if (!read) return undefined;
  const pod = lockingPod(read.body);
  if (!pod) throw new TypeError(`the response for Pod ${owner.name} is not a Pod`);
  return pod.uid === owner.uid ? { pod, serverTime: read.serverTime } : undefined;
}

/**
 * Sets the fencing token and removes the scheduling gate, by compare-and-swap. If the patch arrives late, it therefore
 * cannot ungate a Pod that was changed or replaced since.
 *
 * @returns the updated Pod; undefined if the cached Pod was stale
 */
export async function ungate(
  requests: Requests,
  pod: LockingPod,
  fence: bigint,
): Promise<LockingPod | undefined> {
  const { uid, resourceVersion } = pod;
  const written = await requests.request({
    method: 'PATCH',
    path: pathOf(pod),
    query: { fieldManager: POD_LOCK_FIELD_MANAGER },
    contentType: 'application/merge-patch+json',
    body: {
      metadata: { uid, resourceVersion, annotations: { [FENCE_ANNOTATION]: String(fence) } },
      spec: { schedulingGates: pod.otherGates.map((name) => ({ name })) },
    },
  });
  if (written.kind === 'done') return lockingPod(written.body);
  if (isConflict(written) || isMissing(written)) return undefined;
  throw errorOf(written, `remove the scheduling gate of Pod ${pod.name}`);
}

function pathOf({ namespace, name }: PodName): string {
  return `/api/v1/namespaces/${namespace}/pods/${name}`;
}
