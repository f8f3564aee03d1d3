import type { Notice } from '../../../kube/kubernetes-events.ts';
import type { Entry } from '../../../protocol/entry.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import type { LockingPod, WaitingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import { podText } from '../../../protocol/pod-lock/pod-text.ts';
import type { PodLockProblem } from '../../../protocol/pod-lock/problems.ts';
import type { PodLockState } from '../../../protocol/pod-lock/states.ts';
import { pause } from '../../../util/clock.ts';
import { podLockOverview } from '../../cache/pod-lock-overview.ts';
import { isWatched, type Context } from '../../context.ts';
import type { LockAccess } from './lock-access.ts';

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
const MAX_NAMED_HOLDERS = 3;

/**
 * The Event reason for each kind of problem. `not-processed` has none, because it means that the operator is absent or
 * failing. An absent operator cannot write Events, and a failing operator reports its errors directly.
 */
const REASONS: Readonly<Record<PodLockProblem['kind'], string | undefined>> = {
  'invalid-request': 'InvalidLockRequest',
  'not-gated': 'RunningWithoutLock',
  'rollout-deadlock': 'RolloutDeadlock',
  'holder-unschedulable': 'HolderUnschedulable',
  'holder-not-ready': 'HolderNotReady',
  'holder-node-lost': 'HolderNodeLost',
  'holder-missing': 'HolderMissing',
  'permits-disagree': 'PermitsDisagree',
  'waits-for-itself': 'WaitsForOwnLock',
  'not-processed': undefined,
};

interface PodNotice {
  readonly pod: LockingPod;
  readonly notice: Notice;
  /** The minimum time between the previous Event and an Event with a changed message. */
  readonly updateMs: number;
}

/** Writes Events that explain why a Pod waits, for `kubectl describe pod`. Reads only from the cache. */
export class PodEvents {
  readonly #context: Context;
  readonly #access: LockAccess;
  /** The last written Event, keyed by Pod uid and Event reason. Events that no longer apply are dropped. */
  #written = new Map<string, { readonly message: string; readonly at: number }>();

  constructor(context: Context, access: LockAccess) {
    this.#context = context;
    this.#access = access;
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
    let budget = MAX_EVENTS_PER_SCAN;
    for (const { pod, notice, updateMs } of this.#notices()) {
      const key = `${pod.uid} ${notice.reason}`;
      if (this.#written.has(key)) continue;
      const last = previous.get(key);
      const interval = last?.message === notice.message ? REFRESH_MS : updateMs;
      if (budget > 0 && (!last || now - last.at >= interval)) {
        budget -= 1;
        report({ type: 'pod-notice', pod, notice });
        this.#written.set(key, { message: notice.message, at: now });
      } else if (last) {
        this.#written.set(key, last);
      }
    }
  }

  /** Yields warnings first, so that thousands of waiting Pods cannot delay them. */
  *#notices(): Iterable<PodNotice> {
    const { lockStore, lockingPods, clock } = this.#context;
    const { locks, problems } = podLockOverview(lockStore, lockingPods, clock.wall());
    for (const { problem, lock } of problems) {
      const reason = REASONS[problem.kind];
      if (reason === undefined) continue;
      const notice = warning(reason, `${problem.message}. To fix: ${problem.remedy}`);
      const subject = lockingPods.get(problem.pod.uid);
      if (subject) yield { pod: subject, notice, updateMs: UPDATE_MS };
      if (!BLOCKS_ALL.has(problem.kind)) continue;
      // The message names the holder, so only a Pod with access to the lock gets it.
      const next = lock?.waiting.find((pod) => this.#access.lastVerdict(pod) === 'allowed');
      if (next) yield { pod: next, notice, updateMs: UPDATE_MS };
    }
    for (const lock of locks) {
      const holders = holdersText(lock);
      for (const [position, pod] of lock.waiting.entries()) {
        const notice = this.#whyWaiting(pod, lock, holders);
        if (notice)
          yield { pod, notice, updateMs: position < UPDATED_PODS ? UPDATE_MS : REFRESH_MS };
      }
    }
  }

  #whyWaiting(pod: WaitingPod, lock: PodLockState, holders: string): Notice | undefined {
    const isElsewhere = lock.namespace !== pod.namespace;
    const name = `lock ${lock.name}${isElsewhere ? ` in namespace ${lock.namespace}` : ''}`;
    if (!isWatched(this.#context, lock.namespace)) {
      const message = `cannot use ${name}, because the operator does not watch that namespace. To fix: add it to the operator's namespaces`;
      return warning('LockForbidden', message);
    }
    const verdict = this.#access.lastVerdict(pod);
    if (verdict === 'unreviewable') {
      const message = `cannot use ${name}, because the operator may not check the Pod's access. To fix: allow the operator to create SubjectAccessReviews`;
      return warning('LockForbidden', message);
    }
    if (verdict === 'denied') {
      const message = `cannot use ${name}, because ServiceAccount ${pod.serviceAccount} may not create and update Leases there. To fix: bind it to a Role that allows this`;
      return warning('LockForbidden', message);
    }
    // The lock has no Lease, so it is free. Write no Event, because the Pod is about to get the lock.
    if (!lock.record) return undefined;
    // Do not show the holders in another namespace before the Pod's access is confirmed.
    const message =
      verdict === 'allowed' ? `waiting for ${name}, ${holders}` : `waiting for ${name}`;
    return { type: 'Normal', reason: 'WaitingForLock', message };
  }
}

/**
 * The problems of a holder that block the whole queue. They are also reported on the first waiting Pod, because users
 * inspect the Pod that does not start.
 */
const BLOCKS_ALL: ReadonlySet<PodLockProblem['kind']> = new Set([
  'holder-unschedulable',
  'holder-not-ready',
  'holder-node-lost',
  'holder-missing',
  'waits-for-itself',
]);

function warning(reason: string, message: string): Notice {
  return { type: 'Warning', reason, message };
}

function holdersText({ record, namespace }: PodLockState): string {
  const holders = record?.holders ?? [];
  if (holders.length === 0) {
    return record?.resized?.limit === 0 ? 'which was resized to 0 permits' : 'which has no holder';
  }
  const nameOf = (entry: Entry): string => {
    const pod = podOfEntry(entry);
    return pod ? podText(pod, namespace) : `session ${entry.session}`;
  };
  const named = holders.slice(0, MAX_NAMED_HOLDERS).map(nameOf).join(', ');
  const others = holders.length - MAX_NAMED_HOLDERS;
  return `held by ${named}${others > 0 ? ` and ${String(others)} more` : ''}`;
}
