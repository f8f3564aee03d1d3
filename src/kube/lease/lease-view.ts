import { inBackground, type Clock, type Random } from '../../util/clock.ts';
import { versionOf, type Lease } from '../../protocol/lease.ts';
import type { LeaseApi, RequestLimits } from './lease-api.ts';
import { asLease } from './lease-shape.ts';
import { isMissing, type Failure, type LeaseOutcome } from '../outcome.ts';
import { FallbackPoller } from './fallback-poller.ts';
import { watchLease, type LeaseWatch, type WatchListener } from './lease-watch.ts';
import type { WatchedState } from './watch-reader.ts';
import type { WatchEvent } from '../informer/watch-event.ts';

/**
 * Caches the latest known state of one Lease. The cache merges watch events, GET responses and write responses, which
 * arrive in any order. For example, the watch event of a write arrives before the write's response about half of the
 * time. The cached state may be stale, so use compare-and-swap for every write that is based on it.
 */
export class LeaseView {
  readonly name: string;
  readonly #api: LeaseApi;
  readonly #deps: { clock: Clock; random: Random };
  readonly #listeners = new Set<() => void>();
  #known = false;
  #lease: Lease | undefined;
  #event: WatchEvent | undefined;
  #version = 0n;
  /**
   * Counts the updates of the cached state. A caller compares the count before and after a request, to detect an update
   * during the request.
   */
  #changes = 0;
  #watch: LeaseWatch | undefined;
  #labelSelector: string | undefined;
  /** Polls the Lease while the watch is lagging. Undefined without a watch, or with a filtered one. */
  #poller: FallbackPoller | undefined;
  #synced = false;
  #watchFailure: Failure | undefined;

  constructor(api: LeaseApi, name: string, deps: { clock: Clock; random: Random }) {
    this.#api = api;
    this.name = name;
    this.#deps = deps;
  }

  get known(): boolean {
    return this.#known;
  }

  /**
   * Returns the latest known state; `lease` is undefined if the Lease does not exist. Parses the last watch event
   * lazily. If parsing fails, the state is discarded and the watch reconnects.
   *
   * @returns undefined if no state is known
   */
  state(): { readonly lease: Lease | undefined } | undefined {
    if (this.#event) {
      const event = this.#event;
      this.#event = undefined;
      try {
        this.#lease = asLease(event.object(), this.name);
      } catch (error) {
        this.#known = false;
        this.#synced = false;
        this.#watch?.restart(error);
      }
    }
    return this.#known ? { lease: this.#lease } : undefined;
  }

  get version(): bigint {
    return this.#version;
  }

  get changes(): number {
    return this.#changes;
  }

  /**
   * Whether a watch is connected and has reported the initial state. A filtered watch must have reported the cached
   * state, which shows that the Lease matches.
   */
  get synced(): boolean {
    return this.#synced;
  }

  /** The failure of the watch's last connection attempt, if any. */
  get watchFailure(): Failure | undefined {
    return this.#watchFailure;
  }

  /** Whether the JSON of the Lease contains `text`. This avoids parsing the last watch event. */
  mentions(text: string): boolean {
    if (this.#event) return this.#event.line.includes(text);
    return this.#lease !== undefined && JSON.stringify(this.#lease).includes(text);
  }

  /** Calls `listener` after each change, after each watch failure, and when a rejected watch is accepted again. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get watching(): boolean {
    return this.#watch !== undefined;
  }

  get isFiltered(): boolean {
    return this.#labelSelector !== undefined;
  }

  /**
   * Starts the watch, or replaces a watch that has another selector.
   *
   * @param labelSelector - filters the watch. While the view is not {@link synced}, the caller must then poll
   */
  startWatch(labelSelector?: string): void {
    if (this.#watch && labelSelector === this.#labelSelector) return;
    this.stopWatch();
    this.#labelSelector = labelSelector;
    let changesAtOpening = this.#changes;
    // The failure of the previous watch may no longer apply.
    this.#watchFailure = undefined;
    const { isFiltered } = this;
    const poller = isFiltered
      ? undefined
      : new FallbackPoller(this.#deps.clock, (signal) => this.read({ signal }));
    this.#poller = poller;
    const listener: WatchListener = {
      opening: () => {
        changesAtOpening = this.#changes;
        this.#synced = false;
        poller?.expectEvent(false);
      },
      opened: () => {
        const wasRefused = this.#watchFailure?.kind === 'refused';
        this.#watchFailure = undefined;
        if (wasRefused) this.#notify();
      },
      read: async (signal) => {
        const outcome = await this.read({ signal });
        const isRead = outcome.kind === 'done' || isMissing(outcome);
        if (isRead && !isFiltered && !signal.aborted) this.#synced = true;
        return outcome;
      },
      state: (state) => {
        if (isFiltered) {
          this.#acceptFiltered(state, changesAtOpening);
          return;
        }
        this.#synced = true;
        this.#acceptWatched(state, changesAtOpening);
        if (state.version >= this.#version) poller?.caughtUp();
      },
      nothingToReport: () => {
        // The initial GET found no Lease, so the watch has nothing to deliver and polling can stop. But keep polling if
        // another request has found the Lease since then, because the watch has not delivered that Lease yet.
        if (!this.#event && !this.#lease) poller?.caughtUp();
      },
      failed: (outcome) => {
        this.#synced = false;
        this.#watchFailure = outcome;
        this.#notify();
      },
    };
    this.#watch = watchLease(this.#api, this.name, this.#deps, listener, labelSelector);
  }

  stopWatch(): void {
    this.#watch?.stop();
    this.#poller?.stop();
    this.#watch = undefined;
    this.#labelSelector = undefined;
    this.#poller = undefined;
    this.#synced = false;
  }

  /** Drops the cached Lease. Keeps its resourceVersion, so that older states are still ignored. */
  forget(): void {
    this.#known = false;
    this.#lease = undefined;
    this.#event = undefined;
  }

  pauseWatch(delay: number): void {
    this.#watch?.pause(delay);
  }

  /** Reads the Lease with a linearizable GET, and updates the view. */
  async read(limits?: RequestLimits): Promise<LeaseOutcome> {
    const before = this.#changes;
    const outcome = await this.#api.get(this.name, limits);
    if (outcome.kind === 'done') {
      // If the cache has not changed during the GET, accept even a lower resourceVersion: it means that etcd was
      // restored.
      this.#accept(outcome.body, versionOf(outcome.body), this.#changes === before);
    } else if (isMissing(outcome) && this.#changes === before) {
      this.#acceptAbsent(this.#version);
    }
    return outcome;
  }

  /**
   * Updates the cached Lease with the response to a write.
   *
   * @param changes - the value of the cache's update counter ({@link changes}) before the write. If the cache was not
   *   updated during the write, the response is accepted even with a lower resourceVersion. Such a version means that
   *   etcd was restored from a backup
   */
  wrote(lease: Lease, changes?: number): void {
    // Drop `managedFields` to save memory: they make up most of a small Lease.
    const { managedFields: _, ...metadata } = lease.metadata;
    this.#accept({ ...lease, metadata }, versionOf(lease), this.#changes === changes);
  }

  removed(version: bigint): void {
    if (version >= this.#version) this.#acceptAbsent(version);
  }

  /** A filtered watch reports the removal of the label like a deletion, so it never proves that the Lease is missing. */
  #acceptFiltered(state: WatchedState, changesAtOpening: number): void {
    this.#synced = state.event !== undefined && state.version >= this.#version;
    if (state.event) this.#acceptWatched(state, changesAtOpening);
    else this.#notify();
  }

  #acceptWatched(state: WatchedState, changesAtOpening: number): void {
    const stale = state.version < this.#version;
    if (stale && !(state.initial && this.#changes === changesAtOpening)) return;
    if (this.#known && !state.initial && state.version === this.#version) return;
    if (!state.event) {
      this.#acceptAbsent(state.version, true);
      return;
    }
    this.#lease = undefined;
    this.#event = state.event;
    this.#accepted(state.version, true);
  }

  #accept(lease: Lease, version: bigint, force: boolean): void {
    if (version < this.#version && !force) return;
    // Ignore a response that has the same resourceVersion as the cache. Such a response is a duplicate, or shows a
    // Lease that was deleted afterwards. The exception is a response with a different uid. That happens after an etcd
    // restore, when resourceVersions are reused, so accept the response.
    const isOther = (): boolean =>
      force && this.state()?.lease?.metadata.uid !== lease.metadata.uid;
    if (this.#known && version === this.#version && !isOther()) return;
    this.#event = undefined;
    this.#lease = lease;
    this.#accepted(version);
  }

  #acceptAbsent(version: bigint, isWatched = false): void {
    const isChange = !this.#known || this.#event || this.#lease || version !== this.#version;
    this.#event = undefined;
    this.#lease = undefined;
    if (isChange) this.#accepted(version, isWatched);
  }

  #accepted(version: bigint, isWatched = false): void {
    // If this state came from a GET or a write, a healthy watch will soon deliver the same state. The poller starts
    // polling the Lease if that watch event does not arrive in time.
    if (!isWatched) this.#poller?.expectEvent(true);
    if (!isWatched && this.isFiltered) this.#synced = false;
    this.#known = true;
    this.#version = version;
    this.#changes += 1;
    this.#notify();
  }

  /**
   * Calls the listeners in a background async context. Other callers have registered these listeners, so a listener
   * must not inherit the context of the caller that changed the Lease.
   */
  #notify(): void {
    inBackground(this.#deps.clock, () => {
      for (const listener of [...this.#listeners]) listener();
    });
  }
}
