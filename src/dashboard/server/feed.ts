import type { ElectionPods } from '../../inspect/election-pods.ts';
import type { Restarts } from '../../inspect/restarts.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { needsLogin } from '../../kube/status-error.ts';
import { LiveView, type LiveViewListener } from '../../inspect/live-view.ts';
import { hasPodEntry } from '../../inspect/pod-locks.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { listError } from '../../kube/lease/lease-list.ts';
import {
  keyOf,
  type ApiStatus,
  type Message,
  type LeaseUpdate,
  type ServicePods,
  type SubjectId,
} from '../shared/messages.ts';
import { ElectionPodCache } from './election-pod-cache.ts';
import { ViewModel } from './view-model.ts';
import { readPodContext, EMPTY_POD_CONTEXT } from './pod-context.ts';
import { History } from './timeline.ts';

const MIN_UPDATE_INTERVAL_MS = 200;
/** The maximum fraction of time spent on updating the view model. */
const MAX_DUTY_CYCLE = 1 / 5;
/** When a browser page connects, a view model older than this is recomputed. A newer view model is sent as it is. */
const FRESH_MS = 3_000;
const POD_CONTEXT_INTERVAL_MS = 15_000;

type Listener = (message: Message) => void;

/** Watches the Leases and sends changes to all open pages. Does not update the view model while no page is open. */
export class Feed {
  readonly history = new History();
  readonly #cluster: Cluster;
  readonly #view: LiveView;
  readonly #electionPods: ElectionPodCache;
  readonly #model = new ViewModel();
  readonly #listeners = new Set<Listener>();
  readonly #touched = new Set<string>();
  readonly #listed = Promise.withResolvers<undefined>();
  /** When each detail page was last requested, by its key. */
  readonly #viewedAt = new Map<string, number>();
  #podContext = EMPTY_POD_CONTEXT;
  #apiStatus: ApiStatus = { isConnected: true, since: null, why: '' };
  #updateNotBefore = 0;
  #checkNotBefore = 0;
  #updatedAt = -Infinity;
  #isUpdateScheduled = false;
  #havePodsChanged = false;
  #podContextReadAt = -Infinity;

  constructor(cluster: Cluster, namespace: string | undefined) {
    const { transport: requests, clock } = cluster;
    this.#cluster = cluster;
    this.#electionPods = new ElectionPodCache(requests);
    const listener: LiveViewListener = {
      changed: (change) => this.history.add(change),
      listed: () => {
        this.#markConnected();
        // Prepare the view model before the browser first requests it.
        if (this.#updatedAt === -Infinity) this.#update();
        this.#listed.resolve(undefined);
        this.#scheduleUpdate();
      },
      touched: ({ kind, lease, namespace: own }) => {
        this.#touched.add(`${own}/${lease}`);
        // Session renewals are too frequent to trigger an update. The periodic update, once per second, detects missed
        // renewals.
        if (kind !== 'session' && kind !== 'other') this.#scheduleUpdate();
      },
      podsChanged: () => {
        this.#havePodsChanged = true;
        this.#scheduleUpdate();
      },
      stale: (failure) => {
        const since = this.#view.staleSince ?? null;
        const why = listError(failure, { namespace }, ['list', 'watch']).message;
        this.#apiStatus = { isConnected: false, since, why, needsLogin: needsLogin(failure) };
        this.#broadcast({});
      },
      resumed: () => this.#markConnected(),
      tick: () => this.#tick(),
    };
    this.#view = new LiveView({ requests, clock, random: Math.random }, { namespace }, listener);
  }

  get listed(): Promise<undefined> {
    return this.#listed.promise;
  }

  snapshot(): Snapshot {
    return this.#view.snapshot();
  }

  /**
   * Runs until the signal aborts.
   *
   * @throws LeaseholdError if the first list fails, or the first watch is forbidden
   */
  run(signal: AbortSignal): Promise<void> {
    return this.#view.run(signal);
  }

  /** Sends the listener the full state, and then each change. Returns a function that unsubscribes. */
  subscribe(listener: Listener): () => void {
    this.#electionPods.invalidate();
    const isFresh = this.#cluster.clock.now() - this.#updatedAt < FRESH_MS;
    if (this.#listeners.size === 0 && !isFresh) this.#update();
    const { rows, problems } = this.#model;
    listener({ update: this.#buildUpdate({ isFullState: true, rows }), problems });
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #markConnected(): void {
    this.#apiStatus = { isConnected: true, since: null, why: '' };
    this.#broadcast({});
  }

  /**
   * Called every second. Updates the pages even if no Lease has changed, because a session can become overdue just by
   * time passing.
   */
  #tick(): void {
    if (this.#apiStatus.isConnected) this.#scheduleUpdate();
    else this.#broadcast({});
  }

  #scheduleUpdate(): void {
    if (this.#isUpdateScheduled || this.#listeners.size === 0 || !this.#apiStatus.isConnected)
      return;
    this.#isUpdateScheduled = true;
    const { clock } = this.#cluster;
    clock.schedule(Math.max(0, this.#updateNotBefore - clock.now()), () => {
      this.#isUpdateScheduled = false;
      if (this.#listeners.size > 0 && this.#apiStatus.isConnected) this.#update();
    });
  }

  #update(): void {
    const { clock } = this.#cluster;
    const began = clock.now();
    const snapshot = this.snapshot();
    const { rows, gone } = this.#model.updateRows(snapshot, this.#podContext.pods);
    const updated = clock.now();
    this.#updateNotBefore =
      updated + Math.max(MIN_UPDATE_INTERVAL_MS, (updated - began) / MAX_DUTY_CYCLE);
    const problems = this.#checkProblems(snapshot, updated);
    if (this.#havePodsChanged) this.#touchPodLocks(snapshot);
    const touched = [...this.#touched];
    this.#touched.clear();
    this.#broadcast({ rows, gone, touched }, problems);
    this.#updatedAt = updated;
    if (began - this.#podContextReadAt < POD_CONTEXT_INTERVAL_MS) return;
    this.#podContextReadAt = began;
    for (const [key, at] of this.#viewedAt) {
      if (began - at > POD_CONTEXT_INTERVAL_MS) this.#viewedAt.delete(key);
    }
    void this.#electionPods.refresh(snapshot);
    void readPodContext(this.#cluster.transport, snapshot, new Set(this.#viewedAt.keys())).then(
      (podContext) => (this.#podContext = podContext),
    );
  }

  /** Makes the open pages of Pod locks reload, because they show the status of Pods. */
  #touchPodLocks({ facts }: Snapshot): void {
    this.#havePodsChanged = false;
    for (const one of facts) {
      if (one.kind === 'lock' && hasPodEntry(one))
        this.#touched.add(`${one.namespace}/${one.lease}`);
    }
  }

  /** Recomputes the "Needs attention" list. This is slower than computing the rows, so it has its own rate limit. */
  #checkProblems(snapshot: Snapshot, at: number): Message['problems'] {
    if (at < this.#checkNotBefore) return undefined;
    const podContext = { ...this.#podContext, electionPods: this.electionPods };
    const problems = this.#model.updateProblems(snapshot, podContext);
    const ended = this.#cluster.clock.now();
    this.#checkNotBefore = ended + Math.max(MIN_UPDATE_INTERVAL_MS, (ended - at) / MAX_DUTY_CYCLE);
    return problems;
  }

  #broadcast(changes: Partial<LeaseUpdate>, problems?: Message['problems']): void {
    const message: Message = { update: this.#buildUpdate(changes), problems };
    for (const listener of this.#listeners) listener(message);
  }

  #buildUpdate(changes: Partial<LeaseUpdate>): LeaseUpdate {
    return {
      at: this.#view.serverTime,
      apiStatus: this.#apiStatus,
      isFullState: false,
      rows: [],
      gone: [],
      touched: [],
      ...changes,
    };
  }

  /** Notes that the page of a lock is open, so that the Pods of its holders are read. */
  viewed(lock: SubjectId): void {
    if (!this.#viewedAt.has(keyOf(lock))) this.#podContextReadAt = -Infinity;
    this.#viewedAt.set(keyOf(lock), this.#cluster.clock.now());
  }

  podsOf(subject: SubjectId): ServicePods | undefined {
    return this.#podContext.pods.get(keyOf(subject));
  }

  get restarts(): Restarts {
    return this.#podContext.restarts;
  }

  get electionPods(): ElectionPods {
    return this.#electionPods.pods;
  }
}
