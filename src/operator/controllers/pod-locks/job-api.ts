import type { Outcome } from '../../../kube/outcome.ts';
import { unlessNotFound } from '../../../kube/status-error.ts';
import type { Requests } from '../../../kube/transport/transport.ts';
import { lockingJob, type LockingJob } from '../../../protocol/pod-lock/job.ts';
import { POD_LOCK_FIELD_MANAGER } from '../../../protocol/pod-lock/locking-pod.ts';

/** Jobs are not watched, so a Pod that its Job's state holds back is checked again after this time. */
export const JOB_RECHECK_MS = 5_000;

type JobName = Pick<LockingJob, 'namespace' | 'name' | 'uid'>;

export interface ReadJob extends LockingJob {
  readonly serverTime: number | undefined;
}

/** Reads a Job from the API server. Returns undefined if no Job with this uid exists. */
export async function readJob(requests: Requests, wanted: JobName): Promise<ReadJob | undefined> {
  const outcome = await requests.request({ method: 'GET', path: pathOf(wanted) });
  const read = unlessNotFound(outcome, `Job ${wanted.name}`);
  if (!read) return undefined;
  const job = lockingJob(read.body);
  if (job.uid === '') throw new TypeError(`the response for Job ${wanted.name} is not a Job`);
  return job.uid === wanted.uid ? { ...job, serverTime: read.serverTime } : undefined;
}

/** Appends a true condition by compare-and-swap. */
export function addCondition(
  requests: Requests,
  job: LockingJob,
  condition: { readonly type: string; readonly reason: string; readonly message: string },
  now: number,
): Promise<Outcome<unknown>> {
  const { uid, resourceVersion } = job;
  const at = new Date(now).toISOString();
  const added = { ...condition, status: 'True', lastProbeTime: at, lastTransitionTime: at };
  return requests.request({
    method: 'PATCH',
    path: `${pathOf(job)}/status`,
    query: { fieldManager: POD_LOCK_FIELD_MANAGER },
    contentType: 'application/merge-patch+json',
    body: {
      metadata: { uid, resourceVersion },
      status: { conditions: [...job.conditions, added] },
    },
  });
}

/** Deletes a Job by compare-and-swap. The default propagation policy of Jobs would orphan its Pods. */
export function deleteJob(requests: Requests, job: LockingJob): Promise<Outcome<unknown>> {
  const { uid, resourceVersion } = job;
  const body = { propagationPolicy: 'Background', preconditions: { uid, resourceVersion } };
  return requests.request({ method: 'DELETE', path: pathOf(job), body });
}

function pathOf({ namespace, name }: JobName): string {
  return `/apis/batch/v1/namespaces/${namespace}/jobs/${name}`;
}
