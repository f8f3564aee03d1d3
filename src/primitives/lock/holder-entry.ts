import { inBackground } from '../../util/clock.ts';
import { isMissing } from '../../kube/outcome.ts';
import type { Mode } from '../../protocol/mode.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, RELEASE_PREFIX } from '../../protocol/record.ts';
import { soon } from '../../util/soon.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import type { Hold } from './held.ts';
import { downgrade, retell } from './own-entry.ts';
import { ProcessHold, type Loss } from './process-hold.ts';
import { release } from './release.ts';

/** After this time the process watches the record, so that a release knows who waits. */
const WATCH_AFTER_MS = 1_000;
/** The supervisor is not told of a hold that is shorter, nor more often of a busy queue. */
const SEEN_AFTER_MS = 100;
/** After so many handovers in a row the process looks whether other processes wait. */
const TURNS_IN_A_ROW = 16n;
const VERIFY_RETRY_MS = 1_000;
const MOST_TURNS = 65_535n;
const FENCE_SCALE = 65_536n;
const REMOVED = 'the record no longer names it as a holder: somebody deleted or edited the Lease';

/**
 * An entry of this process in the record that holds the lock. One caller or several hold by it, see `Cohort`. It ends
 * by {@link release}, or is lost: with the session, or when the record no longer names it.
 */
export class HolderEntry extends ProcessHold {
  readonly #target: LockTarget;
  readonly #grant: Grant;
  readonly #onLost: (reason: string) => void;
  readonly #isWatchNeeded: () => boolean;
  readonly #since: number;
  readonly #unsubscribe: () => void;
  #cancelWatch: () => void = () => undefined;
  #cancelSeen: (() => void) | undefined;
  #telling: AbortController | undefined;
  #data: string | undefined;
  #ownsWatch = false;
  #mode: Mode;
  #turns = 0n;
  /** The last version of the record that is known to contain this entry. */
  #seenInVersion: bigint;
  /** Set while a read verifies that the entry is gone; cancels the retry of that read. */
  #cancelVerify: (() => void) | undefined;
  /** Callers that have lost it, and may still work. */
  #losers: Set<Hold> | undefined;
  /** Up to this turn the lock is handed over without a look at who waits. */
  #lookAt = TURNS_IN_A_ROW + 1n;

  /** @param isWatchNeeded - whether others in this process need the watch of the record */
  constructor(
    target: LockTarget,
    grant: Grant,
    onLost: (reason: string) => void,
    isWatchNeeded: () => boolean,
  ) {
    super(target.context.parts, target.name.original);
    this.#target = target;
    this.#grant = grant;
    this.#onLost = onLost;
    this.#isWatchNeeded = isWatchNeeded;
    this.#since = this.clock.now();
    this.#mode = target.spec.mode;
    this.#seenInVersion = grant.version;
    this.#data = grant.attempt.data;
    this.#unsubscribe = target.view.subscribe(this.#look);
    const lost = grant.attempt.session.signal;
    lost.addEventListener('abort', this.#sessionLost, { once: true });
    grant.attempt.onChallenge = () => void this.#lookAgain();
    // The session may have been lost before: then there is no event any more.
    if (lost.aborted) soon(this.#sessionLost);
    // The watch may have told of a later change, such as a release by force, before the answer with the grant came.
    soon(this.#look);
    this.#cancelWatch = this.clock.schedule(WATCH_AFTER_MS, () => this.#watch());
    this.#seen();
  }

  override get attempt(): Attempt {
    return this.#grant.attempt;
  }

  get id(): string {
    return this.#grant.attempt.id;
  }

  /** As asked for, and `shared` after a downgrade. */
  get mode(): Mode {
    return this.#mode;
  }

  get valid(): boolean {
    return !this.#isOver() && this.#grant.attempt.session.valid && !this.#isOver();
  }

  get validUntil(): number {
    return this.#grant.attempt.session.validUntil;
  }

  /** Whether more callers may hold by it: not if others have asked for the lock, nor without fencing tokens. */
  get isOpen(): boolean {
    return this.valid && this.#turns < MOST_TURNS && !this.isAskedFor;
  }

  /** Whether the next caller may have it: 16 times in a row, and then as long as no other process waits. */
  get mayBeHandedOver(): boolean {
    if (this.#turns < this.#lookAt) return true;
    const { othersWait } = this;
    if (othersWait === undefined) {
      this.#watch();
      // If the watch cannot tell, a release finds out.
      return this.#turns < this.#lookAt + TURNS_IN_A_ROW;
    }
    if (!othersWait) this.#lookAt = this.#turns + TURNS_IN_A_ROW;
    return !othersWait;
  }

  nextFence(): bigint {
    const fence = this.#grant.version * FENCE_SCALE + this.#turns;
    this.#turns += 1n;
    return fence;
  }

  /** The record shows the metadata of the first hold, if that holds for long. */
  tell(): void {
    if (this.holds.size === 0) return;
    const [data] = this.holds.values();
    if (data === this.#data) return;
    this.#data = data;
    this.#telling?.abort();
    if (this.#isOver()) return;
    this.#telling = new AbortController();
    const { signal } = this.#telling;
    void inBackground(this.clock, () => retell(this.#target, this.id, data, signal));
  }

  /** Follows the record while held, within the limit of watches for held locks. */
  #watch(): void {
    this.#cancelWatch();
    if (this.#isOver() || this.#ownsWatch) return;
    const { holdWatches } = this.#target.context;
    if (holdWatches.left > 0) {
      holdWatches.left -= 1;
      this.#ownsWatch = true;
      this.#target.view.startWatch();
    } else if (!this.#isWatchNeeded()) {
      // This ends the watch that the wait needed: a thousand waits must not leave a thousand watches.
      this.#target.view.stopWatch();
      this.#grant.attempt.session.seen(this.id, undefined);
    }
  }

  /** Whether other processes wait in the queue; undefined if only a request could tell. */
  get othersWait(): boolean | undefined {
    const { view } = this.#target;
    if (!view.synced) return undefined;
    return view.mentions(`"${QUEUE_PREFIX}`);
  }

  /** The same, by a record that is up to a second old. */
  get othersWaitedLately(): boolean | undefined {
    const { view } = this.#target;
    const isOld = !view.synced && this.clock.now() - this.#since >= WATCH_AFTER_MS;
    return isOld || !view.known ? undefined : view.mentions(`"${QUEUE_PREFIX}`);
  }

  async release(): Promise<boolean> {
    if (this.#isOver()) return true;
    this.#end();
    return release(this.#target, this.#grant.attempt);
  }

  override lost(reason: string, loss?: Loss): void {
    // Before they hear of it: they may release it at once.
    this.#losers = new Set(this.holds.keys());
    super.lost(reason, loss);
  }

  /** The work of a caller that has lost it has ended. After the last one the entry leaves the record. */
  async abandon(hold: Hold): Promise<void> {
    if (this.#losers?.delete(hold) && this.#losers.size === 0) await this.takeOut();
  }

  /**
   * Takes the entry out of the record if its session was deleted, as others would wait for it for a ttl. Nobody may work
   * under it any more. With a lock-delay it stays: its holder did not end in order.
   */
  async takeOut(): Promise<void> {
    const { attempt } = this.#grant;
    const isLeft = attempt.state === 'leaving' && attempt.session.isDeleted;
    if (isLeft && !this.#target.spec.lockDelay) await release(this.#target, attempt);
  }

  /** Makes of an exclusive entry one that shares; see {@link downgrade}. Resolves with false if it was lost. */
  async downgrade(): Promise<boolean> {
    const isShared = await downgrade(this.#target, this.#grant.attempt);
    // Checked after the answer: the process may have been paused while the answer was on its way.
    if (!isShared || !this.valid) return false;
    this.#mode = 'shared';
    return true;
  }

  readonly #look = (): void => {
    const { view } = this.#target;
    if (this.#isOver() || !view.known) return;
    if (view.mentions(`"${HOLDER_PREFIX}${this.id}":`)) {
      this.#seenInVersion = view.version;
      this.#heed();
      this.#seen();
      return;
    }
    // An event that cannot be read does not prove a loss.
    if (!view.state()) return;
    if (view.version >= this.#seenInVersion) this.#lose(REMOVED);
    else if (!this.#cancelVerify) void inBackground(this.clock, () => this.#verify());
  };

  /**
   * The record went back to an older version: either etcd was restored, or the watch is stale. A linearizable read decides,
   * because giving up an entry that still exists would grant the lock to others while the work is stopping.
   */
  async #verify(): Promise<void> {
    const { view } = this.#target;
    this.#cancelVerify = () => undefined;
    view.forget();
    const read = await view.read();
    if (this.#isOver()) return;
    if (read.kind !== 'done' && !isMissing(read)) {
      this.#cancelVerify = this.clock.schedule(VERIFY_RETRY_MS, () => void this.#verify());
      return;
    }
    this.#cancelVerify = undefined;
    const annotations = read.kind === 'done' ? read.body.metadata.annotations : undefined;
    if (annotations?.[HOLDER_PREFIX + this.id] === undefined) this.#lose(REMOVED);
    // The watch may have reported another old version during the read.
    else this.#look();
  }

  #heed(): void {
    const { view } = this.#target;
    if (this.isAskedFor || !view.mentions(`"${RELEASE_PREFIX}${this.id}":`)) return;
    this.askedFor(view.state()?.lease?.metadata.annotations?.[RELEASE_PREFIX + this.id] ?? '');
  }

  /** Tells the supervisor of the record: if this process dies, it settles the record as it was last seen. */
  #seen(): void {
    const { view } = this.#target;
    const { session } = this.#grant.attempt;
    if (!session.tellsWhatIsSeen) return;
    this.#cancelSeen ??= this.clock.schedule(SEEN_AFTER_MS, () => {
      this.#cancelSeen = undefined;
      // Without a watch it may be outdated, and the supervisor would need one more request to find out.
      if (view.synced) session.seen(this.id, view.state()?.lease);
    });
  }

  /** Reads the record: without a watch, the process would not notice that somebody has removed the entry. */
  async #lookAgain(): Promise<void> {
    if (this.#isOver()) return;
    await this.#target.view.read();
    // If the view knew that state already, it does not call its listeners.
    this.#look();
  }

  /** The entry stays in the record until others find the session dead, or until {@link takeOut}. */
  readonly #sessionLost = (): void => {
    if (this.#isOver()) return;
    this.#end();
    this.#grant.attempt.leave();
    this.#onLost(this.#grant.attempt.session.loss);
  };

  #lose(reason: string): void {
    if (this.#isOver()) return;
    this.#end();
    this.#grant.attempt.gone();
    this.#onLost(reason);
  }

  #end(): void {
    this.#cancelWatch();
    this.#cancelSeen?.();
    this.#cancelVerify?.();
    this.#telling?.abort();
    this.#unsubscribe();
    const { attempt } = this.#grant;
    attempt.session.signal.removeEventListener('abort', this.#sessionLost);
    attempt.onChallenge = undefined;
    if (this.#ownsWatch) this.#target.context.holdWatches.left += 1;
    this.#ownsWatch = false;
  }

  /** A call, not a property: the compiler takes what a property said before for lasting. */
  #isOver(): boolean {
    return this.#grant.attempt.state !== 'current';
  }
}
