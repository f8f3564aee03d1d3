import { linked } from '../../util/abort.ts';
import { inBackground, type Clock } from '../../util/clock.ts';
import { closed, type LeaseholdError } from '../../util/errors.ts';
import type { Mode } from '../../protocol/mode.ts';
import { troubleOf } from '../../kube/lease/trouble.ts';
import { acquire } from './acquisition.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import { watchDeadlocks } from './deadlock-watch.ts';
import { heldBy, heldHere } from './held-by.ts';
import type { Held, Hold } from './held.ts';
import { HolderEntry } from './holder-entry.ts';
import { LocalQueue } from './local-queue.ts';
import { expire, mayRemain } from './release.ts';
import { tryOnce } from './try-once.ts';
import { callerHere, type Caller, type Granter, type KeptHolds, type Leave } from './until-held.ts';

/** The record is watched for this long after the last use, so that the next caller knows whether the lock is held. */
const WATCH_LINGERS_MS = 5_000;

/**
 * The rules by which callers in one process share an existing entry instead of requesting a new one from the API
 * server.
 */
interface Sharing {
  /**
   * Whether another caller may hold the lock through this entry. `isNew` is true if the caller was already waiting when
   * the entry was granted.
   */
  mayJoin(entry: HolderEntry, isNew: boolean): boolean;
  /** Whether the process may request another entry while it has this one. */
  readonly mayAcquireBeside: boolean;
}

const SHARING: Readonly<Record<Mode, Sharing>> = {
  /** Callers take turns: only one uses the entry at a time. */
  exclusive: {
    mayJoin: (entry) => entry.holds.size === 0 && entry.mayBeHandedOver,
    mayAcquireBeside: false,
  },
  /**
   * All waiting readers share the entry. Later readers join only while no other process waits, so that writers do not
   * starve.
   */
  shared: {
    mayJoin: (entry, isNew) => isNew || entry.othersWaitedLately === false,
    mayAcquireBeside: true,
  },
  /** Entries are never shared: each one holds the permits of a single caller. */
  permit: { mayJoin: () => false, mayAcquireBeside: true },
};

/** The running acquisition, on behalf of the first caller in the local queue. */
interface Acquiring {
  readonly weight: number | undefined;
  readonly giveUp: AbortController;
  attempt?: Attempt;
  /**
   * Resolves when the acquisition has ended. If it was canceled, its entry has been removed from the record by then.
   */
  over?: Promise<void>;
}

/**
 * The callers of one process that want one lock in one mode. However many of them wait, the process has one entry in the
 * record's queue. Once granted, they share that entry as far as the mode allows (see {@link SHARING}), without any
 * API request. See Dice, Marathe and Shavit, "Lock Cohorting" (2012).
 *
 *     (nothing) --a caller waits--> requested
 *     requested --granted--> held                   by the first caller, or by all readers that wait
 *     requested --no caller waits any more--> (nothing)
 *     held --a caller joins, or takes over--> held
 *     held --its caller downgrades it--> held       by that caller alone, as a reader
 *     held --the last caller releases it--> leaving
 *     held --the session or the entry is lost--> (nothing)
 *     leaving --the API server confirms it, or the session ends--> (nothing)
 *
 * An exclusive lock is requested again only when its last entry has left. Readers and semaphores request more entries
 * in addition to those that they hold.
 */
export class Cohort implements Granter {
  readonly grantedBy = 'the API server';
  readonly target: LockTarget;
  readonly #sharing: Sharing;
  readonly #onIdle: () => void;
  readonly #waiters = new LocalQueue();
  #acquiring: Acquiring | undefined;
  /** The entries that hold the lock or are being released. */
  readonly #entries = new Set<HolderEntry>();
  /**
   * Cancels a running `tryAcquire` of an exclusive lock when a caller starts to wait, because the two cannot run
   * concurrently.
   */
  #giveWay: AbortController | undefined;
  /** Operations in flight that may acquire or release the lock. `close` waits for them. */
  readonly #pending = new Set<Promise<unknown>>();
  #cancelLinger: () => void = () => undefined;
  readonly #closing = new AbortController();
  /** Set when `close` has finished. No request may be sent after that. */
  #isOver = false;

  constructor(target: LockTarget, onIdle: () => void) {
    this.target = target;
    this.#sharing = SHARING[target.spec.mode];
    this.#onIdle = onIdle;
  }

  troubleSince(moment: number): LeaseholdError | undefined {
    return troubleOf(this.target.context, this.target.name.lease, moment);
  }

  heldBy(): string | undefined {
    const [own] = this.#blocking?.holds.keys() ?? [];
    return own ? heldHere(own) : heldBy(this.target);
  }

  watchDeadlocks(kept: readonly KeptHolds[], refuse: (error: LeaseholdError) => void) {
    return watchDeadlocks(this, kept, refuse);
  }

  wait(caller: Caller, resolve: (held: Held) => void, reject: (error: unknown) => void): Leave {
    if (this.#closed) {
      reject(closed());
      return () => undefined;
    }
    const waiter = { ...caller, resolve, reject };
    this.#waiters.add(waiter);
    this.#giveWay?.abort();
    this.#pump();
    return () => {
      if (!this.#waiters.leave(waiter)) return undefined;
      const acquiring = this.#acquiring;
      this.#pump();
      return acquiring?.giveUp.signal.aborted ? acquiring.over : undefined;
    };
  }

  /**
   * Tries once, without waiting for other processes. For an exclusive lock, local callers that are already waiting have
   * priority.
   */
  async tryAcquire(caller: Caller, signal: AbortSignal | undefined): Promise<Held | undefined> {
    if (this.#closed) throw closed();
    const open = [...this.#entries].find((entry) => this.#mayJoin(entry) && entry.isOpen);
    if (open) return open.give(this, caller, 'local');
    const giveWay = new AbortController();
    if (!this.#sharing.mayAcquireBeside) {
      if (this.#acquiring || this.#giveWay || this.#blocking) return undefined;
      this.#giveWay = giveWay;
    }
    const { signal: stop, unlink } = linked([this.#closing.signal, giveWay.signal, signal]);
    let attempt: Attempt | undefined;
    try {
      const target = this.#targetFor(caller.weight);
      const trying = tryOnce(target, stop, caller.data, (own) => (attempt = own));
      const grant = await this.#track(trying);
      return grant && this.#enter(target, grant).give(this, caller, grant.how);
    } catch (error) {
      if (signal?.aborted || !stop.aborted) throw error;
      if (this.#closing.signal.aborted) throw closed();
      return undefined;
    } finally {
      unlink();
      this.#giveWay = undefined;
      this.#pump();
      this.#expire(attempt);
    }
  }

  /** The id of the attempt of this process that must make progress before any local waiter can. */
  get behind(): string | undefined {
    return this.#acquiring?.attempt?.id ?? this.#blocking?.id;
  }

  /**
   * Hands the entry to the next local caller. If there is none, the entry is removed from the record when its last
   * caller releases it.
   */
  async release(hold: Hold<HolderEntry>): Promise<void> {
    const { entry } = hold;
    // Read this first, because it may detect that the entry is lost. A caller that is notified of the loss may request
    // the lock again immediately.
    const { isOpen } = entry;
    if (!entry.holds.delete(hold)) {
      if (hold.isWorkOver && !this.#isOver) await this.#track(entry.abandon(hold));
      return;
    }
    const next = isOpen && this.#mayJoin(entry) ? this.#waiters.take() : undefined;
    if (next) next.resolve(entry.give(this, next, 'local', hold));
    else await this.#leave(entry, hold);
    this.#pump();
  }

  /** Converts an exclusive hold to a shared one. No other caller of this process may join that entry. */
  async downgrade(hold: Hold<HolderEntry>): Promise<Hold<HolderEntry> | undefined> {
    const { entry } = hold;
    const reader = callerHere(this.target.context.parts, entry.holds.get(hold));
    try {
      const isShared = await this.#track(entry.downgrade());
      return isShared ? entry.give(this, reader, 'downgraded', hold) : undefined;
    } finally {
      // If the downgrade was rejected, the exclusive hold still exists and must be released.
      if (entry.holds.delete(hold)) await this.#leave(entry, hold);
      this.#pump();
    }
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#cancelLinger();
    for (const waiter of this.#waiters.takeAll()) waiter.reject(closed());
    this.#acquiring?.giveUp.abort();
    // Work may close the client in its first synchronous step. Yield once, so that the work is registered with its
    // hold.
    await Promise.resolve();
    // Loop, because an operation in flight may still produce a hold.
    while (this.#entries.size + this.#pending.size > 0) {
      const holds = [...this.#entries].flatMap((entry) => [...entry.holds.keys()]);
      await Promise.all([...holds.map((hold) => hold.close(closed())), ...this.#pending]);
    }
    this.#isOver = true;
    this.target.view.stopWatch();
  }

  get #clock(): Clock {
    return this.target.context.parts.clock;
  }

  get #closed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** The entry that must be released before this process requests another one. */
  get #blocking(): HolderEntry | undefined {
    if (this.#sharing.mayAcquireBeside) return undefined;
    return [...this.#entries].find((entry) => entry.mode === this.target.spec.mode);
  }

  /** Whether the mode lets another caller share this entry. A downgraded entry is never shared. */
  #mayJoin(entry: HolderEntry, isNew = false): boolean {
    const { mode } = this.target.spec;
    return !this.#closed && entry.mode === mode && this.#sharing.mayJoin(entry, isNew);
  }

  /** Admits waiting callers to held entries where possible, and starts an acquisition for the rest. */
  #pump(): void {
    for (const entry of this.#entries) this.#letIn(entry);
    const { first } = this.#waiters;
    if (this.#acquiring) {
      if (!first || first.weight !== this.#acquiring.weight) this.#acquiring.giveUp.abort();
    } else if (!first) {
      this.#linger();
    } else if (!this.#giveWay && !this.#blocking) {
      this.#cancelLinger();
      const acquiring: Acquiring = { weight: first.weight, giveUp: new AbortController() };
      this.#acquiring = acquiring;
      acquiring.over = this.#track(
        inBackground(this.#clock, () => this.#acquire(acquiring, first.data)),
      );
    }
  }

  #letIn(entry: HolderEntry, isNew = false): void {
    while (this.#waiters.first && this.#mayJoin(entry, isNew) && entry.isOpen) {
      const waiter = this.#waiters.take();
      waiter?.resolve(entry.give(this, waiter, 'local'));
    }
  }

  async #acquire(acquiring: Acquiring, data: string | undefined): Promise<void> {
    const { weight, giveUp } = acquiring;
    const target = this.#targetFor(weight);
    let grant: Grant | undefined;
    try {
      grant = await acquire(target, giveUp.signal, data, {
        begins: (attempt) => {
          this.#expire(acquiring.attempt);
          acquiring.attempt = attempt;
        },
        step: (task) => {
          const { first } = this.#waiters;
          return first ? first.context.run(task) : task();
        },
      });
    } catch (error) {
      // If the acquisition was canceled, callers that have arrived since then get a new attempt instead of this error.
      if (!giveUp.signal.aborted) {
        for (const waiter of this.#waiters.takeAll()) waiter.reject(error);
      }
    }
    this.#acquiring = undefined;
    if (!grant) this.#expire(acquiring.attempt);
    if (grant) {
      const entry = this.#enter(target, grant);
      // The first caller may have given up meanwhile, and the next one may want a different number of permits.
      const first = this.#waiters.first?.weight === weight ? this.#waiters.take() : undefined;
      first?.resolve(entry.give(this, first, grant.how));
      if (first) this.#letIn(entry, true);
      else await this.#end(entry);
    }
    this.#pump();
  }

  #targetFor(weight: number | undefined): LockTarget {
    const { spec } = this.target;
    return weight === undefined ? this.target : { ...this.target, spec: { ...spec, weight } };
  }

  #enter(target: LockTarget, grant: Grant): HolderEntry {
    const entry = new HolderEntry(
      target,
      grant,
      (reason) => this.#lost(entry, reason),
      // All entries and the acquisition share one watch.
      () => this.#acquiring !== undefined || this.#entries.size > 1,
    );
    this.#entries.add(entry);
    return entry;
  }

  async #leave(entry: HolderEntry, hold: Hold<HolderEntry>): Promise<void> {
    entry.tell();
    hold.released(entry.holds.size > 0 || (await this.#end(entry)));
  }

  async #end(entry: HolderEntry): Promise<boolean> {
    try {
      return await this.#track(entry.release());
    } finally {
      this.#entries.delete(entry);
      this.#expire(entry.attempt);
    }
  }

  #lost(entry: HolderEntry, reason: string): void {
    // Delete the entry before notifying its callers, because they may request the lock again immediately.
    this.#entries.delete(entry);
    entry.lost(reason);
    this.#pump();
    this.#expire(entry.attempt);
  }

  /** Schedules the removal of an entry that may remain in the record because its session was lost. */
  #expire(attempt: Attempt | undefined): void {
    if (!mayRemain(attempt)) return;
    const { signal } = this.#closing;
    const expired = inBackground(this.#clock, () => expire(this.target, attempt, signal));
    void this.#track(expired).then(() => this.#pump());
  }

  #track<T>(task: Promise<T>): Promise<T> {
    const over = task.catch(() => undefined).finally(() => this.#pending.delete(over));
    this.#pending.add(over);
    return task;
  }

  #linger(): void {
    this.#cancelLinger();
    if (this.#closed || this.#entries.size > 0) return;
    this.#cancelLinger = this.#clock.schedule(WATCH_LINGERS_MS, () => {
      if (this.#waiters.first || this.#entries.size > 0 || this.#pending.size > 0) return;
      this.target.view.stopWatch();
      this.#onIdle();
    });
  }
}
