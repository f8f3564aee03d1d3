import { UNWANTED } from '../../util/abort.ts';
import { addSharedListener, removeSharedListener } from '../../util/abort-listeners.ts';
import { inBackground } from '../../util/clock.ts';
import { isMissing } from '../../kube/outcome.ts';
import type { Mode } from '../../protocol/mode.ts';
import { FENCE_SCALE } from '../../protocol/fence.ts';
import { HOLDER_PREFIX, RELEASE_PREFIX } from '../../protocol/record.ts';
import { isTerminating } from '../../protocol/terminating.ts';
import { soon } from '../../util/soon.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import type { Caller } from '../hold/backend.ts';
import type { Hold } from '../hold/hold.ts';
import { LocalTurns, WATCH_AFTER_MS } from './local-turns.ts';
import { MetadataPublisher } from './metadata-publisher.ts';
import { downgrade, writeData } from './own-entry.ts';
import { ProcessHold, type LossReport } from '../hold/process-hold.ts';
import type { Rejoin } from './join/rejoin.ts';
import { release } from './release.ts';
import { removeUnusedEntry } from './stale-entries.ts';

/**
 * The delay before a copy of the lock's Lease is sent to the supervisor (the parent process). No copy is sent if the
 * lock is released sooner. For a busy lock, at most one copy is sent per interval.
 */
const NOTIFY_SUPERVISOR_AFTER_MS = 100;
const VERIFY_RETRY_MS = 1_000;
const MAX_TURNS = 65_535;
const REMOVED =
  'this process is no longer listed as a holder: somebody deleted or edited the Lease';

/**
 * The annotation that makes this process a holder in a lock's Lease. One or more callers hold the lock through this
 * entry; see `Cohort`. The entry ends with {@link release}. The entry is lost if its session is lost, or if somebody
 * removes the annotation.
 */
export class HolderEntry extends ProcessHold {
  readonly #target: LockTarget;
  readonly #grant: Grant;
  readonly #onLost: (reason: string) => void;
  readonly #isWatchNeeded: () => boolean;
  readonly #localTurns: LocalTurns;
  readonly #unsubscribe: () => void;
  #cancelWatch: () => void = () => undefined;
  #cancelSupervisorUpdate: (() => void) | undefined;
  readonly #metadata: MetadataPublisher;
  #dataWrites: AbortController | undefined;
  #ownsWatch = false;
  #outlivesClient = false;
  /** Set if this process was the first to ask for the release: see `postponeAfter`. */
  #postponeRelease: (() => Promise<void>) | undefined;
  #mode: Mode;
  /** How many callers have held the lock through this entry. */
  #turns = 0;
  /** The highest resourceVersion of the Lease that is known to contain this entry. */
  #seenInVersion: bigint;
  /**
   * Cancels the next retry of `#verify()`. Defined only while `#verify()` is checking whether this entry is still in
   * the Lease.
   */
  #cancelVerify: (() => void) | undefined;
  /** The `Hold` objects whose work may still be running after the lock was lost. Undefined before the loss. */
  #lostHolds: Set<Hold> | undefined;

  /** @param isWatchNeeded - whether other code in this process needs the watch on the record */
  constructor(
    target: LockTarget,
    grant: Grant,
    onLost: (reason: string) => void,
    isWatchNeeded: () => boolean,
  ) {
    super(target.context.deps, target.name.original);
    this.#target = target;
    this.#grant = grant;
    this.#onLost = onLost;
    this.#isWatchNeeded = isWatchNeeded;
    this.#localTurns = new LocalTurns(target, grant.attempt, () => this.#watch());
    this.#mode = target.spec.mode;
    this.#seenInVersion = grant.version;
    this.#metadata = new MetadataPublisher(target, grant.attempt);
    this.#unsubscribe = target.view.subscribe(this.#checkRecord);
    const lost = grant.attempt.session.signal;
    addSharedListener(lost, this.#sessionLost);
    grant.attempt.onChallenge = () => void this.#reread();
    grant.attempt.onReleaseRequested = (reason, postpone) => {
      if (!this.isReleaseRequested) this.#postponeRelease = postpone;
      this.onReleaseRequested(reason);
    };
    // If the session is already lost, its signal fires no event.
    if (lost.aborted) soon(this.#sessionLost);
    // The watch may have delivered a later change, such as a forced release, before the response with the grant
    // arrived.
    soon(this.#checkRecord);
    this.#cancelWatch = this.clock.schedule(WATCH_AFTER_MS, () => this.#watch());
    this.#updateSupervisor();
  }

  override get attempt(): Attempt {
    return this.#grant.attempt;
  }

  get id(): string {
    return this.#grant.attempt.id;
  }

  /** The requested mode, or `shared` after a downgrade. */
  get mode(): Mode {
    return this.#mode;
  }

  get valid(): boolean {
    return !this.#hasEnded() && this.#grant.attempt.session.valid && !this.#hasEnded();
  }

  get validUntil(): number {
    return this.#grant.attempt.session.validUntil;
  }

  get takeoverAt(): number {
    const { state, session, extendedLockDelay } = this.#grant.attempt;
    if (state === 'gone' || state === 'void') return -Infinity;
    return (
      session.takeoverAt + Math.max(this.#target.spec.lockDelay ?? 0, extendedLockDelay) * 1_000
    );
  }

  /**
   * Whether more callers may use this entry. False after the entry has ended, or after somebody has asked this process
   * to release the lock. Also false if the entry has no fencing tokens left, or if the Lease is being deleted.
   */
  get isOpen(): boolean {
    return (
      this.valid && this.#turns < MAX_TURNS && !this.isReleaseRequested && !this.#isTerminating
    );
  }

  get #isTerminating(): boolean {
    const lease = this.#target.view.state()?.lease;
    return lease !== undefined && isTerminating(lease);
  }

  /** Whether the next local caller may take over an exclusive entry. */
  get mayBeHandedOver(): boolean {
    return this.#localTurns.mayPassMutex(this.#turns);
  }

  get isOpenToReaders(): boolean {
    return this.#localTurns.isOpenToReaders;
  }

  /** Whether the permits of an ended hold may pass to this local caller. */
  mayPassPermits(ended: Hold, { weight, data }: Caller): boolean {
    if (this.#mode !== 'permit' || weight !== this.#target.spec.weight) return false;
    return this.#localTurns.mayPassPermits(ended, data);
  }

  nextFence(): bigint {
    const turn = this.#turns;
    this.#turns += 1;
    // Others get permits while this entry lasts, so a token from its grant would fall behind theirs.
    if (this.#mode === 'permit' && turn > 0) return this.#seenInVersion * FENCE_SCALE;
    return this.#grant.version * FENCE_SCALE + BigInt(turn);
  }

  /**
   * Writes a caller's metadata into the Lease after a delay of one second. If several callers share this entry, uses
   * the metadata of the earliest caller.
   */
  publishMetadata(): void {
    const [first] = this.holds;
    if (first && !this.#target.spec.callerWritesData) this.#metadata.publish(...first);
  }

  /** Replaces the field `data` at once; see {@link writeData}. Resolves with false if the entry ends first. */
  async writeData(data: string): Promise<boolean> {
    if (this.#hasEnded()) return false;
    this.#dataWrites ??= new AbortController();
    return writeData(this.#target, this.#grant.attempt, data, this.#dataWrites.signal);
  }

  /**
   * Watches the lock's Lease while the lock is held, unless the process already has `MAX_HOLD_WATCHES` such watches.
   */
  #watch(): void {
    this.#cancelWatch();
    if (this.#hasEnded() || this.#ownsWatch) return;
    const { holdWatches } = this.#target.context;
    if (holdWatches.left > 0) {
      holdWatches.left -= 1;
      this.#ownsWatch = true;
      this.#target.view.startWatch();
    } else if (!this.#isWatchNeeded()) {
      // The process has reached `MAX_HOLD_WATCHES`, so stop the watch that was started while waiting for this lock.
      // Otherwise such watches would stay open and exceed the limit.
      this.#target.view.stopWatch();
      this.#grant.attempt.session.seen(this.id, undefined);
    }
  }

  /**
   * Makes the client's `close()` leave this entry in the Lease. The session is then revoked, and others remove the entry
   * after its lock-delay.
   */
  outliveClient(): void {
    this.#outlivesClient = true;
  }

  async release(rejoin?: Rejoin): Promise<boolean> {
    if (this.#hasEnded()) return true;
    if (this.#outlivesClient) {
      this.#end();
      this.#grant.attempt.leave();
      return false;
    }
    this.#end();
    const { attempt } = this.#grant;
    attempt.leave();
    const send = (): Promise<boolean> => release(this.#target, attempt, { rejoin });
    const start = (): Promise<boolean> => this.#target.releases?.add(attempt.id, send) ?? send();
    const { leaves, postponedReleases } = this.#target.context;
    if (this.#postponeRelease) {
      return postponedReleases.track(attempt.lease, this.#postponeRelease().then(start));
    }
    return leaves.tryLeave(this.#target, attempt)?.then(start) ?? start();
  }

  override lost(reason: string, loss?: LossReport): void {
    // Copy `this.holds` before notifying the callers of the loss, because a notified caller may call `release()`
    // immediately.
    this.#lostHolds = new Set(this.holds.keys());
    super.lost(reason, loss);
  }

  /**
   * Called when a caller's work has ended after the lock was lost. After the last such call, removes the entry from the
   * Lease if the session was deleted.
   */
  async onLostWorkEnded(hold: Hold): Promise<void> {
    if (this.#lostHolds?.delete(hold) && this.#lostHolds.size === 0)
      await this.removeIfSessionDeleted();
  }

  /**
   * Removes this entry from the Lease if the session was deleted. Otherwise other processes would wait a full TTL for
   * the lock. Call this method only after the work of all callers has ended. Does nothing if the lock has a
   * `lockDelay`. The hold did not end with an orderly release, so the delay applies.
   */
  async removeIfSessionDeleted(): Promise<void> {
    const { attempt } = this.#grant;
    const isLeft = attempt.state === 'leaving' && attempt.session.isDeleted;
    if (isLeft && !this.#target.spec.lockDelay) await release(this.#target, attempt);
  }

  /** Removes an ended entry without its lock-delay. Call this only if no caller has ever relied on the entry. */
  removeUnused(stop: AbortSignal): Promise<void> {
    return removeUnusedEntry(this.#target, this.#grant.attempt, stop);
  }

  /** Converts an exclusive entry to a shared one; see {@link downgrade}. Resolves with false if the entry was lost. */
  async downgrade(): Promise<boolean> {
    const isShared = await downgrade(this.#target, this.#grant.attempt);
    // Check validity after the response, because the process may have been paused during the request.
    if (!isShared || !this.valid) return false;
    this.#mode = 'shared';
    return true;
  }

  readonly #checkRecord = (): void => {
    const { view } = this.#target;
    // Without its front label, the holder would not notice a loss or a request to release.
    if (view.isFiltered && !view.synced) this.#watch();
    // The state is unknown after an unreadable watch event, which does not prove that the entry was removed.
    const state = view.state();
    if (this.#hasEnded() || !state) return;
    const annotations = state.lease?.metadata.annotations ?? {};
    if (HOLDER_PREFIX + this.id in annotations) {
      // A restarted watch may begin with an older version, which must not lower the token of a passed permit.
      if (view.version > this.#seenInVersion) this.#seenInVersion = view.version;
      const reason = annotations[RELEASE_PREFIX + this.id];
      if (reason !== undefined) this.onReleaseRequested(reason);
      this.#updateSupervisor();
      return;
    }
    if (view.version >= this.#seenInVersion) this.#lose(REMOVED);
    else if (!this.#cancelVerify) void inBackground(this.clock, () => this.#verify());
  };

  /**
   * Checks with a linearizable GET whether this entry still exists. Called when the watch shows an older version of the
   * Lease, without this entry. The cause is either an etcd restore or a stale watch. With a stale watch the entry still
   * exists, and abandoning it would free the lock before the work has stopped.
   */
  async #verify(): Promise<void> {
    const { view } = this.#target;
    this.#cancelVerify = () => undefined;
    view.forget();
    const read = await view.read();
    if (this.#hasEnded()) return;
    if (read.kind !== 'done' && !isMissing(read)) {
      this.#cancelVerify = this.clock.schedule(VERIFY_RETRY_MS, () => void this.#verify());
      return;
    }
    this.#cancelVerify = undefined;
    const annotations = read.kind === 'done' ? read.body.metadata.annotations : undefined;
    if (annotations?.[HOLDER_PREFIX + this.id] === undefined) this.#lose(REMOVED);
    // The entry still exists. Check the cache again, because the watch may have delivered another old version during
    // the GET.
    else this.#checkRecord();
  }

  /**
   * Sends a copy of the lock's Lease to the supervisor (the parent process). The supervisor uses the copy to release
   * the lock if this process dies.
   */
  #updateSupervisor(): void {
    const { view } = this.#target;
    const { session } = this.#grant.attempt;
    if (!session.reportsRecords) return;
    this.#cancelSupervisorUpdate ??= this.clock.schedule(NOTIFY_SUPERVISOR_AFTER_MS, () => {
      this.#cancelSupervisorUpdate = undefined;
      // Send the Lease only if the watch is synced. With a stale copy, the supervisor would need an extra request to
      // release the lock.
      if (view.synced) session.seen(this.id, view.state()?.lease);
    });
  }

  /**
   * Reads the Lease after a waiter has asked this process to confirm that it still holds the lock. A holder without a
   * watch has no other way to notice that its entry was removed.
   */
  async #reread(): Promise<void> {
    if (this.#hasEnded()) return;
    await this.#target.view.read();
    // Check explicitly, because the view does not call its listeners if the state is unchanged.
    this.#checkRecord();
  }

  /**
   * Ends the entry when its session is lost. The annotation stays in the Lease until other processes find the session
   * dead, or until {@link removeIfSessionDeleted} removes it.
   */
  readonly #sessionLost = (): void => {
    if (this.#hasEnded()) return;
    this.#end();
    this.#grant.attempt.leave();
    this.#onLost(this.#grant.attempt.session.loss);
  };

  #lose(reason: string): void {
    if (this.#hasEnded()) return;
    this.#end();
    this.#grant.attempt.gone();
    this.#onLost(reason);
  }

  #end(): void {
    this.#cancelWatch();
    this.#cancelSupervisorUpdate?.();
    this.#cancelVerify?.();
    this.#metadata.stop();
    this.#dataWrites?.abort(UNWANTED);
    this.#unsubscribe();
    const { attempt } = this.#grant;
    removeSharedListener(attempt.session.signal, this.#sessionLost);
    attempt.onChallenge = undefined;
    attempt.onReleaseRequested = undefined;
    if (this.#ownsWatch) this.#target.context.holdWatches.left += 1;
    this.#ownsWatch = false;
  }

  /**
   * This is a method and not a getter, because TypeScript keeps a getter's type narrowed even after its value may have
   * changed.
   */
  #hasEnded(): boolean {
    return this.#grant.attempt.state !== 'current';
  }
}
