import { commandText } from '../../../cli-runtime/output/command-line.ts';
import { holderOfEntry } from '../../../diagnosis/holder/holder.ts';
import { Confirmation } from '../../../diagnosis/pod-locks/confirmation.ts';
import { confirmationKey } from '../../../diagnosis/pod-locks/kinds.ts';
import type { LocatedProblem } from '../../../diagnosis/pod-locks/problems.ts';
import { standbyHint } from '../../../diagnosis/pod-locks/rollout.ts';
import { remedyText, type Remedy } from '../../../diagnosis/problem.ts';
import type { Notice } from '../../../kube/kubernetes-events.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import {
  isWaiting,
  type LockingPod,
  type WaitingPod,
} from '../../../protocol/pod-lock/locking-pod.ts';
import { obstacleOf } from '../../../protocol/pod-lock/plan/admission.ts';
import type { Obstacle } from '../../../protocol/pod-lock/plan/facts.ts';
import { hasJobOptions } from '../../../protocol/pod-lock/request.ts';
import type { PodLockState } from '../../../protocol/pod-lock/states.ts';
import { pause } from '../../../util/clock.ts';
import { podLockOverview } from '../../cache/pod-lock-overview.ts';
import { keyOfName } from '../../cache/store.ts';
import { isWatched, type Context } from '../../context.ts';
import type { Report } from '../../events/report.ts';
import { takeFairly } from '../../fair-scheduler.ts';
import type { LockAccess } from './lock-access.ts';
import type { LockState } from './lock-state.ts';
import { blockerText, holdersText, lockText, reservationHint } from './wait-text.ts';

const SCAN_INTERVAL_MS = 2_000;
/** Limits the Events to 30 per second, given `SCAN_INTERVAL_MS`. That is below the rate limit of `EventWriter`. */
const MAX_EVENTS_PER_SCAN = 60;
/** The API server deletes an Event after an hour. So an Event that still applies is written again after this time. */
const REFRESH_MS = 3_000_000;
/**
 * This many Pods at the front of the queue get a new Event soon after the holders change. The Events of later Pods are
 * updated only every `REFRESH_MS`.
 */
const UPDATED_PODS = 8;
const UPDATE_MS = 10_000;
const JOB_LOCKS_DISABLED =
  'the operator ignores leasehold.dev/scope and leasehold.dev/max-wait, so each Pod queues by itself and without a limit. To fix: set the chart value operator.jobLocks to true';
const OBSTACLE_TEXTS: Partial<Record<Obstacle, string>> = {
  'job-inactive': 'the Pod does not start, because its Job is suspended, finished or deleted',
  expired: 'the Pod does not start, because its leasehold.dev/max-wait has passed',
};

interface PodNotice {
  readonly pod: LockingPod;
  readonly notice: Notice;
  /** The minimum time between the previous Event and an Event with a changed message. */
  readonly updateMs: number;
}

interface ObjectNotice extends Pick<PodNotice, 'updateMs'> {
  readonly namespace: string;
  readonly uid: string;
  readonly event: Extract<Report, { type: 'pod-notice' | 'job-notice' }>;
}

/** Writes Events that explain why a Pod waits, for `kubectl describe` of the Pod and its Job. Reads only from the cache. */
export class PodEvents {
  readonly #context: Context;
  readonly #access: LockAccess;
  readonly #states: ReadonlyMap<string, LockState>;
  readonly #confirmation = new Confirmation();
  /** The last written Event, keyed by its object's uid and its reason. Events that no longer apply are dropped. */
  #written = new Map<string, { readonly message: string; readonly at: number }>();

  constructor(context: Context, access: LockAccess, states: ReadonlyMap<string, LockState>) {
    this.#context = context;
    this.#access = access;
    this.#states = states;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    while (!signal.aborted) {
      this.#scan();
      await pause(clock, SCAN_INTERVAL_MS, signal);
    }
  }

  #scan(): void {
    const { clock, report } = this.#context;
    const now = clock.now();
    const previous = this.#written;
    this.#written = new Map();
    const seen = new Set<string>();
    const due: ObjectNotice[] = [];
    for (const one of withJobs(this.#notices())) {
      const key = keyOf(one);
      if (seen.has(key)) continue;
      seen.add(key);
      const last = previous.get(key);
      if (last) this.#written.set(key, last);
      const interval = last?.message === one.event.notice.message ? REFRESH_MS : one.updateMs;
      if (!last || now - last.at >= interval) due.push(one);
    }
    for (const one of takeFairly(due, MAX_EVENTS_PER_SCAN)) {
      report(one.event);
      this.#written.set(keyOf(one), { message: one.event.notice.message, at: now });
    }
  }

  /** Yields warnings first, so that thousands of waiting Pods cannot delay them. */
  *#notices(): Iterable<PodNotice> {
    const { lockStore, lockingPods, clock } = this.#context;
    const { locks, problems } = podLockOverview(lockStore, lockingPods, clock.wall());
    const confirmed = this.#confirmation.filter(problems, clock.now(), ({ problem }) =>
      confirmationKey(problem),
    );
    for (const found of confirmed) yield* this.#warnings(found);
    for (const pod of this.#context.jobLocks ? [] : lockingPods.requesting()) {
      if (pod.end !== undefined || !pod.request || !hasJobOptions(pod.request)) continue;
      yield { pod, notice: warning('JobLocksDisabled', JOB_LOCKS_DISABLED), updateMs: REFRESH_MS };
    }
    for (const lock of locks) {
      const state = this.#states.get(keyOfName({ ...lock, name: lock.lease }));
      const holderOf = state?.processes.holderOf ?? holderOfEntry;
      const holders = lock.record ? holdersText(lock.record, holderOf) : '';
      const hint = lock.record && reservationHint(lock.record, holderOf);
      const facts = state?.facts(clock.now());
      for (const [position, pod] of lock.waiting.entries()) {
        const obstacle = facts && obstacleOf(facts, pod);
        const why = obstacle && OBSTACLE_TEXTS[obstacle];
        const notice = why
          ? waiting(`${lockText(pod, lock)}; ${why}`)
          : this.#whyWaiting(pod, lock, holders, hint);
        if (notice)
          yield { pod, notice, updateMs: position < UPDATED_PODS ? UPDATE_MS : REFRESH_MS };
      }
    }
  }

  *#warnings({ problem, lock }: LocatedProblem): Iterable<PodNotice> {
    const { kind, reason, cause, remedy } = problem;
    const about = (pod: LockingPod, text: string): PodNotice => ({
      pod,
      notice: warning(reason, `${text}. To fix: ${remedyText(remedy, commandText)}`),
      updateMs: UPDATE_MS,
    });
    const holders = lock?.record?.holders ?? [];
    const isHolder = holders.some((entry) => podOfEntry(entry)?.uid === problem.pod.uid);
    // The Pod of a copied entry has nothing to do with this lock.
    const pod =
      kind === 'holder-copied' ? undefined : this.#context.lockingPods.get(problem.pod.uid);
    if (pod) {
      const mayKnow = !lock || isHolder || kind === 'other-gate' || this.#hasAccess(pod, lock);
      if (mayKnow) yield about(pod, cause);
      else if (kind === 'permits-disagree')
        yield about(
          pod,
          `either this Pod or a program uses lock ${lock.name} with permits, but not both`,
        );
    }
    // Users inspect the Pod that does not start, so it also gets the problem of its holder.
    const next = isHolder && lock?.waiting.find((one) => this.#hasAccess(one, lock));
    if (next) yield about(next, cause);
  }

  #hasAccess(pod: LockingPod, { record }: PodLockState): boolean {
    return !isWaiting(pod) || this.#access.mayInspect(pod, record);
  }

  #whyWaiting(
    pod: WaitingPod,
    lock: PodLockState,
    holders: string,
    reserved: Remedy | undefined,
  ): Notice | undefined {
    const name = lockText(pod, lock);
    if (!isWatched(this.#context, lock.namespace)) {
      const message = `cannot use ${name}, because the operator does not watch that namespace. To fix: add it to the operator's namespaces`;
      return warning('LockForbidden', message);
    }
    const verdict = this.#access.lastVerdict(pod);
    if (verdict === 'unreviewable') {
      const message = `cannot use ${name}, because the operator is not permitted to check the Pod's access. To fix: allow the operator to create SubjectAccessReviews`;
      return warning('LockForbidden', message);
    }
    if (verdict === 'denied') {
      const message = `cannot use ${name}, because ServiceAccount ${pod.serviceAccount} may not create and update Leases there. To fix: bind it to a Role that allows this`;
      return warning('LockForbidden', message);
    }
    if (pod.otherGates.length > 0) {
      return waiting(
        `${name}; the Pod joins the queue after its other scheduling gates are removed: ${pod.otherGates.join(', ')}`,
      );
    }
    // The lock has no Lease, so it is free. Write no Event, because the Pod is about to get the lock.
    if (!lock.record) return undefined;
    if (!this.#hasAccess(pod, lock)) return waiting(name);
    const hint = standbyHint(lock, pod);
    const advice = [
      reserved ? `; ${remedyText(reserved, commandText)}` : '',
      hint ? `. ${remedyText(hint, commandText)}` : '',
    ];
    return waiting(`${name}, ${holders}${blockerText(lock.record, pod)}${advice.join('')}`);
  }
}

/** Repeats each notice for the Pod's Job, which kubectl shows as `Running` even while all its Pods are gated. */
function* withJobs(notices: Iterable<PodNotice>): Iterable<ObjectNotice> {
  for (const { pod, notice, updateMs } of notices) {
    const { namespace } = pod;
    yield { namespace, uid: pod.uid, event: { type: 'pod-notice', pod, notice }, updateMs };
    if (!pod.ownerJob) continue;
    const job = { ...pod.ownerJob, namespace };
    yield { namespace, uid: job.uid, event: { type: 'job-notice', job, notice }, updateMs };
  }
}

function keyOf({ uid, event }: ObjectNotice): string {
  return `${uid} ${event.notice.reason}`;
}

function waiting(what: string): Notice {
  return { type: 'Normal', reason: 'WaitingForLock', message: `waiting for ${what}` };
}

function warning(reason: string, message: string): Notice {
  return { type: 'Warning', reason, message };
}
