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

/** After the last use the record is still watched for this time, so that the next caller knows whether it is held. */
const WATCH_LINGERS_MS = 5_000;

/** How far the callers of one process share an entry of theirs, instead of asking the API server for another one. */
interface Sharing {
  /** Whether one more caller may hold by this entry. `isNew`: it has waited together with the one that was granted. */
  mayJoin(entry: HolderEntry, isNew: boolean): boolean;
  /** Whether the process may ask for another entry while it has this one. */
  readonly mayAcquireBeside: boolean;
}

const SHARING: Readonly<Record<Mode, Sharing>> = {
  /** One after the other. */
  exclusive: {
    mayJoin: (entry) => entry.holds.size === 0 && entry.mayBeHandedOver,
    mayAcquireBeside: false,
  },
  /** All who wait together; later ones only while no other process waits, so that writers do not starve. */
  shared: {
    mayJoin: (entry, isNew) => isNew || entry.othersWaitedLately === false,
    mayAcquireBeside: true,
  },
  /** An entry holds as many permits as one caller wants. */
  permit: { mayJoin: () => false, mayAcquireBeside: true },
};

/** The acquisition for the caller that waits first. */
interface Acquiring {
  readonly weight: number | undefined;
  readonly giveUp: AbortController;
  attempt?: Attempt;
  /** Resolves when it has ended; if it was given up, it has left the record by then. */
  over?: Promise<void>;
}

/**
 * The callers of one process that want one lock in one mode. However many of them wait, the process has one entry in the
 * record's queue. They share an entry that holds as far as the mode lets them, see {@link SHARING}, and that costs no
 * request; see Dice, Marathe and Shavit, "Lock Cohorting" (2012).
 *
 *     (nothing) --a caller waits--> asked for
 *     asked for --granted--> held                   by the first caller, or by all readers that wait
 *     asked for --no caller waits any more--> (nothing)
 *     held --a caller joins, or takes over--> held
 *     held --its caller downgrades it--> held       by that one alone, as a reader
 *     held --the last caller releases it--> leaving
 *     held --the session or the entry is lost--> (nothing)
 *     leaving --the API server confirms it, or the session ends--> (nothing)
 *
 * An exclusive lock is asked for again only when its last entry has left. Readers and semaphores ask for more entries
 * beside those that they hold.
 */
export class Cohort implements Granter {
  readonly grantedBy = 'the API server';
  readonly target: LockTarget;
  readonly #sharing: Sharing;
  readonly #onIdle: () => void;
  readonly #waiters = new LocalQueue();
  #acquiring: Acquiring | undefined;
  /** Those that hold or are leaving. */
  readonly #entries = new Set<HolderEntry>();
  /** Ends a try, beside which nobody may ask for the lock, when somebody waits. */
  #giveWay: AbortController | undefined;
  /** What may end in a hold, or is the end of one: closing waits for it. */
  readonly #pending = new Set<Promise<unknown>>();
  #cancelLinger: () => void = () => undefined;
  readonly #closing = new AbortController();
  /** Nothing may be sent any more. */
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

  /** One try without waiting for other processes. Callers that wait for an exclusive lock come first. */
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

  /** The attempt of this process that has to get on before any caller that waits here does. */
  get behind(): string | undefined {
    return this.#acquiring?.attempt?.id ?? this.#blocking?.id;
  }

  /** The next caller takes over; if there is none, the entry leaves the record with its last caller. */
  async release(hold: Hold<HolderEntry>): Promise<void> {
    const { entry } = hold;
    // This may find out that the entry is lost. A caller that hears of it may ask for the lock at once.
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

  /** Makes of an exclusive hold one of a reader, on an entry that no other caller of this process joins. */
  async downgrade(hold: Hold<HolderEntry>): Promise<Hold<HolderEntry> | undefined> {
    const { entry } = hold;
    const reader = callerHere(this.target.context.parts, entry.holds.get(hold));
    try {
      const isShared = await this.#track(entry.downgrade());
      return isShared ? entry.give(this, reader, 'downgraded', hold) : undefined;
    } finally {
      // If it was refused, the hold is still there.
      if (entry.holds.delete(hold)) await this.#leave(entry, hold);
      this.#pump();
    }
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#cancelLinger();
    for (const waiter of this.#waiters.takeAll()) waiter.reject(closed());
    this.#acquiring?.giveUp.abort();
    // Work may close the client in its first step: only after that step its hold knows of the work.
    await Promise.resolve();
    // What is on its way may end in a hold.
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

  /** The entry that has to leave before this process asks for another one. */
  get #blocking(): HolderEntry | undefined {
    if (this.#sharing.mayAcquireBeside) return undefined;
    return [...this.#entries].find((entry) => entry.mode === this.target.spec.mode);
  }

  /** Whether the mode lets another caller hold by this entry. Nobody joins a reader that has been an exclusive holder. */
  #mayJoin(entry: HolderEntry, isNew = false): boolean {
    const { mode } = this.target.spec;
    return !this.#closed && entry.mode === mode && this.#sharing.mayJoin(entry, isNew);
  }

  /** Lets callers join what is held, and asks for the lock for those who may not. */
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
      // If it was given up, the callers that have come since get another attempt.
      if (!giveUp.signal.aborted) {
        for (const waiter of this.#waiters.takeAll()) waiter.reject(error);
      }
    }
    this.#acquiring = undefined;
    if (!grant) this.#expire(acquiring.attempt);
    if (grant) {
      const entry = this.#enter(target, grant);
      // The first may have given up meanwhile, and the next may want another number of permits.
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
      // All of them look at one view.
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
    // Before its callers hear of it: they may ask for the lock again at once.
    this.#entries.delete(entry);
    entry.lost(reason);
    this.#pump();
    this.#expire(entry.attempt);
  }

  /** Removes the entry later, if its session is lost before it has left the record. */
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
