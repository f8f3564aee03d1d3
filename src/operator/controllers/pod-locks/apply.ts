import { isWaiting, type LockingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import type { RecordWrite, Step, Timeout } from '../../../protocol/pod-lock/plan/draft.ts';
import type { Admission } from '../../../protocol/pod-lock/plan/facts.ts';
import type { LockState } from './lock-state.ts';
import { addFinalizer, dryRunUngate, ungate } from './pod-api.ts';
import { timeoutText } from './wait-text.ts';

/** Sends the requests of one step, and stores what their responses show. */
export async function applyStep(state: LockState, step: Step): Promise<unknown> {
  const { deps, known, jobs } = state;
  switch (step.type) {
    case 'read-record':
      return known.refresh();
    case 'read-job':
      return jobs.read(step.job);
    case 'admit': {
      const verdict = await admit(state, step.pod);
      return state.admissions.set(step.pod.uid, { verdict, at: deps.clock.now() });
    }
    case 'create-session':
      return deps.sessions.create(step.pod);
    case 'begin-job':
      return jobs.begin(step.job, step.pod.request.name.original);
    case 'ungate':
      return start(state, step.pod, step.fence);
    case 'add-finalizer':
      return addFinalizer(deps.requests, step.pod);
    case 'fail-job':
    case 'skip-job':
      return timeOut(state, step);
  }
}

/** @param next - plans the write for the known record, and is called again after each conflict */
export async function applyWrite(
  { deps, lock, known, queuedAt }: LockState,
  next: () => RecordWrite | undefined,
): Promise<void> {
  const write = await known.write(next);
  if (write?.type === 'settle') {
    for (const release of write.released)
      deps.report({ type: 'pod-released', namespace: lock.namespace, lock: lock.name, ...release });
  } else {
    for (const { uid } of write?.added ?? []) queuedAt.set(uid, deps.clock.now());
  }
}

async function admit({ deps, owners }: LockState, pod: LockingPod): Promise<Admission['verdict']> {
  const isQueued = owners.some(({ uid }) => uid === pod.uid);
  if (!isQueued && isWaiting(pod) && !(await deps.access.isAllowed(pod))) return 'forbidden';
  const error = await dryRunUngate(deps.requests, pod);
  if (error) deps.report({ type: 'failed', what: 'queue a Pod for its lock', error, pod });
  return error ? 'rejected' : 'admitted';
}

async function start({ deps, lock }: LockState, pod: LockingPod, fence: bigint): Promise<void> {
  const { lockingPods, requests, clock, report } = deps;
  const ungated = await ungate(requests, pod, fence);
  // If the cached Pod was stale, its next watch event causes another reconcile.
  if (!ungated) return;
  lockingPods.updateFromResponse(ungated);
  const waitedMs = Math.max(0, clock.wall() - pod.createdAt);
  report({ type: 'pod-ungated', namespace: lock.namespace, lock: lock.name, pod, fence, waitedMs });
}

async function timeOut(state: LockState, step: Timeout): Promise<void> {
  const { record } = state.known;
  state.processes.markBlockers(record);
  await state.processes.identify(record);
  const shown = state.deps.access.mayInspect(step.pod, record) ? record : undefined;
  try {
    await state.jobs.timeOut(step, timeoutText(step, shown, state.processes.holderOf));
  } catch (error) {
    state.failedTimeouts.set(step.pod.uid, step.cause);
    throw error;
  }
}
