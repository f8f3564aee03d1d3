import { isQuotaError } from '../../../kube/rejection.ts';
import type { RecordWrite, Step } from '../../../protocol/pod-lock/plan/draft.ts';
import { jobKey } from '../../../protocol/pod-lock/plan/facts.ts';
import { plan, type Plan } from '../../../protocol/pod-lock/plan/plan.ts';
import { keyOfName } from '../../cache/store.ts';
import type { NamespacedPod } from '../../events/report.ts';
import { applyStep, applyWrite } from './apply.ts';
import { ContentionError } from './known-record.ts';
import type { LockState } from './lock-state.ts';

/** Enough to start a Job on a free lock. A lock that is still busy then gives its worker to others. */
const MAX_ROUNDS = 12;

interface ReconcileResult {
  /** False if a request has failed, and must be retried with backoff. */
  readonly isDone: boolean;
  /** When to reconcile again, even if nothing changes; Infinity for never. */
  readonly requeueAt: number;
}

/** Under a full quota on Leases, a lock creates its sessions one by one, so that the oldest Pod gets the next place. */
export function reconcileLock(state: LockState, signal: AbortSignal): Promise<ReconcileResult> {
  if (!state.isQuotaFull) return runRounds(state, Infinity, signal);
  if (state.known.record) return runRounds(state, 1, signal);
  return state.deps.quotaTurns.run(state.lock.namespace, signal, (hasTurn) =>
    runRounds(state, hasTurn ? 1 : 0, signal),
  );
}

/**
 * Observes, plans and applies, until the plan has nothing new. One reconcile sends no step twice, and repeats no write
 * that has failed. So a failure delays only what depends on it.
 *
 * @param maxSessions - how many sessions one round may create
 */
async function runRounds(
  state: LockState,
  maxSessions: number,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  const { deps, known, holds, processes } = state;
  const startedAt = deps.clock.now();
  const [sent, failed] = [new Set<string>(), new Set<string>()];
  /** The failures that a quota on Leases has caused. */
  const overQuota = new Set<string>();
  const attempt = async (
    key: string,
    send: () => Promise<unknown>,
    pod?: NamespacedPod,
  ): Promise<void> => {
    try {
      if (!failed.has(key)) await send();
    } catch (error) {
      failed.add(key);
      if (isQuotaError(error)) overQuota.add(key);
      if (!(error instanceof ContentionError)) reportFailure(state, error, pod);
    }
  };
  const replan = (): Plan => plan(state.facts(startedAt));
  const sendStep = (step: Step): Promise<void>[] => {
    const { key, version = '' } = identify(step);
    if (failed.has(key) || sent.has(`${key} ${version}`)) return [];
    sent.add(`${key} ${version}`);
    return [attempt(key, () => applyStep(state, step), 'pod' in step ? step.pod : undefined)];
  };
  const sendWrite = (write: RecordWrite): Promise<void> => {
    const key = writeKey(write);
    const next = (): RecordWrite | undefined =>
      replan().writes.find((one) => writeKey(one) === key);
    return attempt(key, () => applyWrite(state, next), joiningPod(write));
  };

  await attempt('load', () => known.load(deps.lockStore.get(keyOfName(state.lock))?.record));
  state.prune();
  let requeueAt = startedAt;
  let isPostponed = false;
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    if (known.hasLostLabel && !sent.has('label')) {
      sent.add('label');
      await attempt('label', () => known.restoreLabel());
    }
    await attempt('observe', () => holds.observe(known.record));
    if (signal.aborted) break;
    const next = replan();
    for (const uid of next.delayed) state.delayed.add(uid);
    // The lock is idle until its holder starts, so no other request competes with an ungating.
    const ungatings = next.steps.filter(({ type }) => type === 'ungate').flatMap(sendStep);
    if (ungatings.length > 0) {
      await Promise.all(ungatings);
      continue;
    }
    const postponed = next.steps.filter(({ type }) => type === 'create-session').slice(maxSessions);
    isPostponed = postponed.length > 0;
    const requests = next.steps.filter((step) => !postponed.includes(step)).flatMap(sendStep);
    const write = next.writes.find((one) => !failed.has(writeKey(one)));
    if (write) requests.push(sendWrite(write));
    if (requests.length === 0) {
      requeueAt = next.requeueAt;
      break;
    }
    await Promise.all(requests);
  }
  state.isQuotaFull = overQuota.size > 0 || isPostponed;
  // After any other failure, a write that names one of the sessions may still take effect.
  if (state.isQuotaFull && overQuota.size === failed.size) await discardUnusedSessions(state);
  if (state.isAwaited) await processes.identify(known.record);
  const observeAt = processes.observe(state.isAwaited ? known.record : undefined);
  const isDone = failed.size === 0 && !isPostponed;
  return { isDone, requeueAt: Math.min(requeueAt, observeAt) };
}

function discardUnusedSessions({ deps, lock, owners }: LockState): Promise<void> {
  const queued = new Set(owners.map(({ uid }) => uid));
  const waiting = Array.from(deps.waiting.of(lock), ({ pod }) => pod);
  return deps.sessions.discard(
    waiting.filter((pod) => deps.sessions.unusedOf(pod) && !queued.has(pod.uid)),
  );
}

/** A step is sent again for a newer version of its object, unless it has failed. */
function identify(step: Step): { readonly key: string; readonly version?: string } {
  if (step.type === 'read-record') return { key: step.type };
  if (step.type === 'read-job') return { key: `${step.type} ${jobKey(step.job)}` };
  const { uid, resourceVersion } = 'job' in step ? step.job : step.pod;
  return { key: `${step.type} ${uid}`, version: resourceVersion };
}

function writeKey(write: RecordWrite): string {
  return `${write.type} ${joiningPod(write)?.uid ?? ''}`;
}

/** A join concerns only one Job, so its failure must not stop the joins of others. */
function joiningPod(write: RecordWrite): NamespacedPod | undefined {
  return write.type === 'join' ? write.added[0] : undefined;
}

/** Reports in the log, and in an Event on the affected Pod or else the first waiter. */
function reportFailure(
  { deps, lock, owners }: LockState,
  error: unknown,
  affected?: NamespacedPod,
): void {
  const waiting = affected ? [] : Array.from(deps.waiting.of(lock), ({ pod }) => pod);
  // If Pods of another namespace use the lock, the error may name a Pod of another tenant.
  const isShared = [...owners, ...waiting].some(({ namespace }) => namespace !== lock.namespace);
  deps.report({
    type: 'failed',
    what: `reconcile the Pods of lock ${lock.name} in namespace ${lock.namespace}`,
    error,
    pod: affected ?? waiting[0],
    isConfidential: !affected && isShared,
  });
}
