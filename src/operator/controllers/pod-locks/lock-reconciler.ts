import { compareAndSwap, type CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { writeRecord } from '../../../kube/lease/write-record.ts';
import type { Entry } from '../../../protocol/entry.ts';
import { FENCE_SCALE } from '../../../protocol/fence.ts';
import { microTime, type Lease } from '../../../protocol/lease.ts';
import { isLockPaused } from '../../../protocol/permits.ts';
import { alignedLease } from '../../../protocol/pod-lock/align-permits.ts';
import {
  createdLease,
  enqueuedLease,
  freePlaces,
  mayEnqueue,
} from '../../../protocol/pod-lock/enqueue.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import { lacksJobToken } from '../../../protocol/pod-lock/job-hold.ts';
import type { WaitingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { settle, type Settlement } from '../../../protocol/settle.ts';
import type { DeathDetector } from '../../../session/death-detector.ts';
import { keyOfName, type NamespacedName } from '../../cache/store.ts';
import { failFastContext, type Context } from '../../context.ts';
import type { NamespacedPod } from '../../events/report.ts';
import { HoldEnds } from './hold-ends.ts';
import { JOB_RECHECK_MS } from './job-api.ts';
import { JobHolds } from './job-holds.ts';
import { JobJoins } from './job-joins.ts';
import { JobTimeouts } from './job-timeouts.ts';
import { KnownRecord } from './known-record.ts';
import type { LockAccess } from './lock-access.ts';
import { ensureFinalizer, ungate } from './pod-api.ts';
import { PodSelector } from './pod-selector.ts';
import type { PodSessions } from './pod-sessions.ts';
import { ProcessObserver } from './process-observer.ts';
import { UngateCheck } from './ungate-check.ts';
import { holdersText, lockText } from './wait-text.ts';
import type { WaitingPods } from './waiting-pods.ts';

export interface ReconcilerDeps {
  readonly waiting: WaitingPods;
  readonly sessions: PodSessions;
  readonly access: LockAccess;
  readonly deaths: DeathDetector;
}

export interface ReconcileResult {
  /** False if a step has failed, and must be retried with backoff. */
  readonly isDone: boolean;
  /** When to reconcile again, even if nothing changes; Infinity for never. */
  readonly requeueAt: number;
}

/** Reconciles one lock with the Pods that hold or request it. `docs/protocol.md` has the rules. */
export class LockReconciler {
  readonly #context: Context;
  readonly #deps: ReconcilerDeps;
  readonly #lock: NamespacedName;
  readonly #cas: CasContext;
  readonly #ends: HoldEnds;
  readonly #processes: ProcessObserver;
  readonly #ungating: UngateCheck;
  readonly #selector: PodSelector;
  readonly #jobs: JobHolds;
  readonly #joins: JobJoins;
  readonly #timeouts: JobTimeouts;
  readonly #known: KnownRecord;
  #isDone = true;
  #requeueAt = Infinity;

  /** @param requeue - called when a process in the lock has died */
  constructor(context: Context, deps: ReconcilerDeps, lock: NamespacedName, requeue: () => void) {
    this.#context = context;
    this.#deps = deps;
    this.#lock = lock;
    this.#cas = failFastContext(context.apiOf(lock.namespace), context.clock);
    this.#ends = new HoldEnds(context, lock.namespace);
    this.#jobs = new JobHolds(context, this.#ends);
    this.#timeouts = new JobTimeouts(context);
    this.#known = new KnownRecord(this.#cas, lock.name);
    this.#ungating = new UngateCheck(context);
    this.#selector = new PodSelector(context, { ...deps, ungating: this.#ungating }, lock);
    this.#joins = new JobJoins(context, {
      known: this.#known,
      holds: this.#jobs,
      selector: this.#selector,
      sessions: deps.sessions,
      attempt: (step, pod) => this.#attempt(step, pod),
    });
    this.#processes = new ProcessObserver(deps.deaths, context.clock, lock.name, requeue);
  }

  /** Whether no Pod holds or requests the lock, and no process must be watched. */
  get isIdle(): boolean {
    if (this.#processes.hasBlockers(this.#record)) return false;
    return !this.#deps.waiting.has(this.#lock) && !hasPods(this.#record);
  }

  stop(): void {
    this.#processes.stop();
  }

  /**
   * Releases the lock for Pods that have ended, ungates the Pods that hold it, and queues the next Pods. The
   * watch event of each write causes another reconcile.
   */
  async reconcile(signal: AbortSignal): Promise<ReconcileResult> {
    this.#isDone = true;
    this.#requeueAt = Infinity;
    this.#ungating.expire();
    const due = this.#timeouts.due(this.#deps.waiting.of(this.#lock));
    // No Job may time out behind a holder that only a stale cache still shows.
    if (due.length > 0) this.#jobs.invalidate();
    const cached = this.#context.lockStore.get(keyOfName(this.#lock))?.record;
    if (
      !(await this.#attempt(() =>
        due.length > 0 ? this.#known.refresh() : this.#known.load(cached),
      ))
    ) {
      await this.#timeOut(due, undefined);
      return { isDone: false, requeueAt: Infinity };
    }
    const loaded = this.#record;
    const steps = [
      async () => this.#requeueBy(await this.#joins.run()),
      () => this.#jobs.observe(this.#record),
      () => this.#settle(),
      () => this.#ungateHolders(),
      () => this.#enqueue(),
      () => this.#known.replace(alignedLease),
      () => this.#ends.observe(this.#record),
      () => this.#timeOut(due, loaded),
    ];
    for (const step of steps) if (!signal.aborted) await this.#attempt(step);
    // A queued Pod whose label was edited still waits for this lock.
    const hasQueuedPods = this.#record?.queue.some(podOfEntry) ?? false;
    const isAwaited =
      hasQueuedPods ||
      this.#deps.waiting.has(this.#lock) ||
      this.#processes.hasBlockers(this.#record);
    const requeueAt = Math.min(
      this.#requeueAt,
      this.#ends.nextDeadline(this.#record, this.#jobs.keptEntries(this.#record)),
      this.#jobs.nextDeadline(this.#record),
      this.#timeouts.nextDeadline(),
      this.#processes.observe(isAwaited ? this.#record : undefined),
    );
    return { isDone: this.#isDone, requeueAt };
  }

  /** Runs one step, and reports its failure in the log and in an Event on the affected Pod. */
  async #attempt(step: () => Promise<unknown>, affected?: NamespacedPod): Promise<boolean> {
    try {
      await step();
      return true;
    } catch (error) {
      const { namespace, name } = this.#lock;
      const [first] = this.#deps.waiting.of(this.#lock);
      const what = `reconcile the Pods of lock ${name} in namespace ${namespace}`;
      const isConfidential = !affected && this.#spansNamespaces();
      this.#context.report({
        type: 'failed',
        what,
        error,
        pod: affected ?? first?.pod,
        isConfidential,
      });
      this.#isDone = false;
      return false;
    }
  }

  /** Whether Pods of another namespace use the lock, so that an error may name a Pod of another tenant. */
  #spansNamespaces(): boolean {
    const { holders = [], queue = [] } = this.#record ?? {};
    return [
      ...[...holders, ...queue].flatMap((entry) => podOfEntry(entry) ?? []),
      ...Array.from(this.#deps.waiting.of(this.#lock), ({ pod }) => pod),
    ].some(({ namespace }) => namespace !== this.#lock.namespace);
  }

  /**
   * A Pod that is only about to be queued or granted must not time out, or `max-wait: 0s` would fail on a free lock. It
   * is blocked if a whole reconcile of a fresh record has found nothing to write.
   */
  async #timeOut(due: readonly WaitingPod[], loaded: LockRecord | undefined): Promise<void> {
    const record = this.#record;
    const isBlocked = this.#isDone && record === loaded;
    const expired = due.filter(
      (pod) => (isBlocked && pod.otherGates.length === 0) || this.#timeouts.isOverdue(pod),
    );
    if (expired.length > 0) this.#processes.markBlockers(record);
    const expire = (pod: WaitingPod): Promise<void> => {
      const holders =
        record && this.#deps.access.mayInspect(pod, record) ? `, ${holdersText(record)}` : '';
      return this.#timeouts.expire(pod, lockText(pod) + holders);
    };
    await Promise.all(expired.map((pod) => this.#attempt(() => expire(pod), pod)));
  }

  /** Removes the Pods whose hold has ended and the dead processes, and grants the lock to the next waiters. */
  async #settle(): Promise<void> {
    await this.#checkNextHolders();
    await compareAndSwap(this.#cas, this.#lock.name, { lease: this.#record?.lease }, (lease) => {
      const record = this.#known.update(lease);
      const settlement = record && this.#settlementOf(record);
      if (!record || !settlement || settlement.action === 'none') return { result: undefined };
      return {
        write: async () => (await writeRecord(this.#cas, record, settlement)).outcome,
        done: (response) => {
          this.#known.update(settlement.action === 'delete' ? undefined : (response as Lease));
          for (const entry of record.holders) this.#reportIfReleased(entry);
        },
      };
    });
  }

  #settlementOf(record: LockRecord): Settlement {
    const isRejectedWaiter = (entry: Entry): boolean =>
      record.queue.includes(entry) && this.#ungating.wasRejected(podOfEntry(entry)?.uid ?? '');
    const kept = this.#jobs.keptEntries(record);
    return settle(
      record,
      (entry) =>
        (this.#ends.reasonFor(entry) !== undefined && !kept.includes(entry)) ||
        this.#processes.isDead(entry) ||
        isRejectedWaiter(entry),
    );
  }

  /** Checks that the Pods that get the lock next can be ungated. Admission rules may have changed while they waited. */
  async #checkNextHolders(): Promise<void> {
    const settlement = this.#record && this.#settlementOf(this.#record);
    if (settlement?.action !== 'write') return;
    const rejections = await Promise.all(
      settlement.granted
        .flatMap((entry) => this.#context.lockingPods.get(podOfEntry(entry)?.uid ?? '') ?? [])
        .filter(({ isGated }) => isGated)
        .map((pod) => this.#ungating.isRejected(pod)),
    );
    if (rejections.includes(true)) await this.#checkNextHolders();
  }

  #reportIfReleased(entry: Entry): void {
    const pod = podOfEntry(entry);
    const reason = this.#jobs.hasExpired(entry) ? 'job-idle' : this.#ends.reasonFor(entry);
    if (!pod || !reason || this.#record?.holders.some(({ id }) => id === entry.id)) return;
    const { namespace, name: lock } = this.#lock;
    this.#context.report({ type: 'pod-released', namespace, lock, pod, reason });
  }

  /** The grant is recorded first, and the gate is removed second. */
  async #ungateHolders(): Promise<void> {
    const record = this.#record;
    if (!record) return;
    await Promise.all(
      record.holders.map((entry) =>
        this.#attempt(() => this.#ungate(entry, record), podOfEntry(entry)),
      ),
    );
  }

  async #ungate(entry: Entry, record: LockRecord): Promise<void> {
    const { lockingPods, requests, clock, report } = this.#context;
    const { namespace, name: lock } = this.#lock;
    const pod = lockingPods.get(podOfEntry(entry)?.uid ?? '');
    if (!pod || pod.end !== undefined) return;
    // Otherwise anybody who can write a Lease in any namespace could ungate the Pod.
    if (pod.lockNamespace !== namespace) return;
    if (!pod.isGated) return ensureFinalizer(requests, pod);
    // Older clients grant a lock whose Lease is being deleted.
    if (record.isTerminating) return;
    // Older clients grant a paused lock, unless it is a semaphore. A Job must go on, or the lock never drains.
    if (isLockPaused(record.resized) && !podOfEntry(entry)?.hasJoined) return;
    if (this.#context.jobLocks && lacksJobToken(entry)) return;
    if (!(await this.#timeouts.begin(pod))) {
      this.#requeueBy(clock.now() + JOB_RECHECK_MS);
      return;
    }
    // The entry that created the lock has no token. Like a client, use the version that shows the entry.
    const fence = (entry.fence ?? record.version) * FENCE_SCALE;
    const ungated = await ungate(requests, pod, fence);
    // If the cached Pod was stale, its next watch event causes another reconcile.
    if (!ungated) return;
    lockingPods.updateFromResponse(ungated);
    const waitedMs = Math.max(0, clock.wall() - pod.createdAt);
    report({ type: 'pod-ungated', namespace, lock, pod, fence, waitedMs });
  }

  async #enqueue(): Promise<void> {
    const { arrivals, retryAt } = await this.#selector.next(this.#record);
    this.#requeueBy(retryAt);
    const newcomers = await this.#deps.sessions.newcomers(arrivals);
    const { api, clock } = this.#cas;
    await compareAndSwap(this.#cas, this.#lock.name, { lease: this.#record?.lease }, (lease) => {
      const record = this.#known.update(lease);
      const added = newcomers
        .filter(({ pod }) => mayEnqueue(record, pod))
        .slice(0, freePlaces(record));
      const [first] = added;
      if (!first) return { result: undefined };
      const now = microTime(clock.wall());
      return {
        write: () =>
          record
            ? api.replace(enqueuedLease(record, added, now))
            : api.create(createdLease(first, now)),
        done: (response) => {
          this.#known.update(response as Lease);
          for (const { pod } of added) this.#selector.queued(pod);
        },
      };
    });
  }

  #requeueBy(at: number): void {
    this.#requeueAt = Math.min(this.#requeueAt, at);
  }

  get #record(): LockRecord | undefined {
    return this.#known.record;
  }
}

function hasPods(record: LockRecord | undefined): boolean {
  return [...(record?.holders ?? []), ...(record?.queue ?? [])].some(podOfEntry);
}
