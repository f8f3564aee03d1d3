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

/**
 * Observes, plans and applies, until the plan has nothing new. One reconcile sends no step twice, and repeats no write
 * that has failed. So a failure delays only what depends on it.
 */
export async function reconcileLock(
  state: LockState,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  const { deps, known, holds, processes } = state;
  const startedAt = deps.clock.now();
  const [sent, failed] = [new Set<string>(), new Set<string>()];
  const attempt = async (
    key: string,
    send: () => Promise<unknown>,
    pod?: NamespacedPod,
  ): Promise<void> => {
    try {
      if (!failed.has(key)) await send();
    } catch (error) {
      failed.add(key);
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
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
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
    const requests = next.steps.flatMap(sendStep);
    const write = next.writes.find((one) => !failed.has(writeKey(one)));
    if (write) requests.push(sendWrite(write));
    if (requests.length === 0) {
      requeueAt = next.requeueAt;
      break;
    }
    await Promise.all(requests);
  }
  const observeAt = processes.observe(state.isAwaited ? known.record : undefined);
  return { isDone: failed.size === 0, requeueAt: Math.min(requeueAt, observeAt) };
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
