import { AsyncResource } from 'node:async_hooks';
import { linked, reasonOf, untilOver } from '../../util/abort.ts';
import { inBackground } from '../../util/clock.ts';
import { closed, isError } from '../../util/errors.ts';
import type { Lease } from '../../protocol/lease.ts';
import { randomHex, type LeaseName } from '../../protocol/lease-name.ts';
import type { Parts } from '../../util/parts.ts';
import type { Status, StatusOptions, StatusReader } from '../../protocol/status.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import { change } from '../../kube/lease/compare-and-swap.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';
import { isConflict, type LeaseOutcome } from '../../kube/outcome.ts';
import { foundBy } from '../../kube/status-error.ts';
import { Wakeup } from '../../util/wakeup.ts';
import { Trouble, troubleOf } from '../../kube/lease/trouble.ts';
import { Batch, unknownOutcome, type Pending } from './batch.ts';
import { patiently, type Subject, type WaitOptions } from './patience.ts';
import {
  changedStateLease,
  newStateLease,
  readingOf,
  type Reading,
  type StateKind,
} from './state-lease.ts';

/** In case the watch misses a change. */
const POLL_MS = 60_000;

export interface StateContext {
  readonly api: LeaseApi;
  readonly parts: Parts;
  readonly status: StatusReader;
}

/** A state, and the uid of its Lease; undefined if there is none. */
interface Now<State> {
  readonly state: State;
  readonly uid: string | undefined;
}

/** Returns what the caller waits for, or undefined if the state does not contain it yet. */
type Look<State, T> = (now: Now<State>) => T | undefined;

/**
 * Reads and changes one state. It sends one write at a time, a compare-and-swap that contains all waiting operations.
 * The record keeps the last write of each writer. So if an answer was lost, the next read shows what has happened:
 *
 *     the record names the write          it was stored; compute its results again
 *     the record is as it was before      it may still be stored; replace the same version, so that it cannot be
 *     the record is newer without it      it was not stored, and never will be
 *     the record was deleted, or has      nobody can tell: UNKNOWN_OUTCOME
 *     forgotten this writer
 *
 * If a caller gives up, its operation is not sent again.
 */
export class StateCell<State, Operation, Result> {
  readonly name: LeaseName;
  readonly #context: StateContext;
  readonly #kind: StateKind<State, Operation, Result>;
  readonly #view: LeaseView;
  readonly #writer: string;
  readonly #closing = new AbortController();
  /** How many calls follow the state. */
  #followers = 0;
  readonly #waiting: Pending<Operation, Result>[] = [];
  #sequence = 0;
  /** Whether other processes write this state, too, as far as the last write has shown. */
  #isShared = false;
  /** Whether the last operation ended with a read, so that the next write needs no other. */
  #hasJustRead = false;
  #writing: Promise<void> | undefined;
  /** Whether a caller got `UNKNOWN_OUTCOME`, and the outcome is still unknown. */
  #hasUnknown = false;
  /** Readers that wait until no outcome is unknown. */
  readonly #whenSure: (() => void)[] = [];

  constructor(context: StateContext, name: LeaseName, kind: StateKind<State, Operation, Result>) {
    this.name = name;
    this.#context = context;
    this.#kind = kind;
    this.#view = new LeaseView(context.api, name.lease, context.parts);
    const { random } = context.parts;
    this.#writer = randomHex(random) + randomHex(random);
  }

  /** Whether nobody writes or follows the state. */
  get isIdle(): boolean {
    return this.#writing === undefined && this.#followers === 0;
  }

  status(options: StatusOptions): Promise<Status> {
    return this.#context.status.ofLease(this.#newLease(), options);
  }

  /**
   * Does the operation exactly once. It shares one PUT with other waiting operations. Before that it sends one GET if
   * the state is unknown or other processes write it, too, and one CREATE if there is no Lease.
   *
   * @param signal - gives up with its reason, or with `UNKNOWN_OUTCOME` if the operation may have been done
   * @param isSeenThrough - after it was sent, wait until its outcome is known
   * @throws LeaseholdError `CLOSED`, `UNKNOWN_OUTCOME`, `FOREIGN_LEASE`, `UNREADABLE_RECORD`, or of a refusal
   */
  submit(operation: Operation, signal?: AbortSignal, isSeenThrough = false): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#closing.signal.aborted) throw closed();
      if (signal?.aborted) throw reasonOf(signal);
      const settle = (): void => {
        pending.isOver = true;
        signal?.removeEventListener('abort', onAbort);
      };
      const pending: Pending<Operation, Result> = {
        operation,
        context: new AsyncResource('leasehold'),
        isSeenThrough,
        isSent: false,
        givenUp: undefined,
        isOver: false,
        resolve: (result) => {
          settle();
          resolve(result);
        },
        reject: (error) => {
          settle();
          reject(isError(error) ? error : new Error(String(error)));
        },
      };
      const onAbort = (): void => {
        if (signal) this.#giveUp(pending, reasonOf(signal));
      };
      signal?.addEventListener('abort', onAbort, { once: true });
      this.#waiting.push(pending);
      this.#writing ??= inBackground(this.#context.parts.clock, () => this.#write());
    });
  }

  /**
   * Reads the current state, or the initial one if there is no Lease. Sends one GET. After `UNKNOWN_OUTCOME` the result
   * shows whether the operation was done: it waits until nothing can take effect later.
   *
   * @throws LeaseholdError as {@link submit} does
   */
  async read(signal: AbortSignal): Promise<Now<State>> {
    if (this.#hasUnknown && !signal.aborted) {
      await untilOver(new Promise<void>((resolve) => this.#whenSure.push(resolve)), signal);
    }
    return this.#readNow(signal);
  }

  /**
   * Watches the state until `look` finds something. All followers share one watch.
   *
   * @param isDoubtful - whether a read has to confirm what was found, as a server whose cache is behind starts a watch
   * with an old state
   * @throws LeaseholdError `CLOSED`, `FOREIGN_LEASE`, `UNREADABLE_RECORD`, what the signal aborted for, or of a refusal
   */
  async follow<T>(
    look: Look<State, T>,
    signal: AbortSignal,
    isDoubtful: (found: T) => boolean,
  ): Promise<T> {
    const { clock } = this.#context.parts;
    const wakeup = new Wakeup();
    const over = linked([signal, this.#closing.signal]);
    const trouble = new Trouble(this.#context, this.name.lease);
    over.signal.addEventListener('abort', wakeup.wake);
    const unsubscribe = this.#view.subscribe(wakeup.wake);
    this.#followers += 1;
    this.#view.startWatch();
    let pollAt = clock.now() + POLL_MS;
    try {
      for (;;) {
        this.#checkOpen(signal);
        const found = await this.#look(look);
        if (found !== undefined) {
          if (!isDoubtful(found)) return found;
          const sure = look(await this.#readNow(signal));
          if (sure !== undefined) return sure;
        }
        // Without a watch this would wait forever.
        const refusal = trouble.ofWatch(this.#view);
        if (refusal) throw refusal;
        await wakeup.sleep(clock, pollAt - clock.now());
        if (clock.now() < pollAt) continue;
        await this.#view.read({ signal: over.signal });
        pollAt = clock.now() + POLL_MS;
      }
    } finally {
      unsubscribe();
      over.unlink();
      this.#followers -= 1;
      if (this.#followers === 0) this.#view.stopWatch();
    }
  }

  /** Does the operation as {@link submit}, for a caller who waits as long as the options say. */
  change(operation: Operation, options: WaitOptions): Promise<Result> {
    return patiently(this.subject, options, (signal) => this.submit(operation, signal));
  }

  /** Reads the state as {@link read}, for such a caller. */
  async look(options: WaitOptions): Promise<State> {
    return (await patiently(this.subject, options, (signal) => this.read(signal))).state;
  }

  /** What such callers wait for. */
  get subject(): Subject {
    return {
      clock: this.#context.parts.clock,
      what: `${this.#kind.name} ${this.name.original}`,
      troubleSince: (moment) => troubleOf(this.#context, this.name.lease, moment),
    };
  }

  /** Rejects all waiting calls. Resolves when no write is on its way. */
  async close(): Promise<void> {
    this.#closing.abort(closed());
    await this.#writing;
  }

  #newLease(): Lease {
    const { api, parts } = this.#context;
    return newStateLease(this.#kind, this.name, api.namespace, parts.clock.wall());
  }

  async #readNow(signal: AbortSignal): Promise<Now<State>> {
    const over = linked([signal, this.#closing.signal]);
    const trouble = new Trouble(this.#context, this.name.lease);
    try {
      this.#checkOpen(signal);
      const send = (): Promise<LeaseOutcome> => this.#view.read({ signal: over.signal });
      const outcome = await trouble.retry(send, 'read', over.signal);
      this.#checkOpen(signal);
      const found = foundBy(outcome, `Lease ${this.name.lease}`);
      trouble.over();
      return this.#stateIn(found?.body);
    } finally {
      over.unlink();
    }
  }

  #stateIn(lease: Lease | undefined): Now<State> {
    if (!lease) return { state: this.#kind.initial, uid: undefined };
    const { state, record } = readingOf(this.#kind, lease);
    return { state, uid: record.uid };
  }

  #checkOpen(signal: AbortSignal): void {
    if (signal.aborted) throw reasonOf(signal);
    if (this.#closing.signal.aborted) throw closed();
  }

  /** The known state may be that of an older object with this name. So after an error it reads the Lease again. */
  async #look<T>(look: Look<State, T>): Promise<T | undefined> {
    try {
      return this.#lookNow(look);
    } catch {
      const read = await this.#view.read({ signal: this.#closing.signal });
      return read.kind === 'unknown' ? undefined : this.#lookNow(look);
    }
  }

  #lookNow<T>(look: Look<State, T>): T | undefined {
    const known = this.#view.state();
    return known && look(this.#stateIn(known.lease));
  }

  #giveUp(pending: Pending<Operation, Result>, reason: Error): void {
    if (!pending.isSent) {
      pending.reject(reason);
      return;
    }
    if (pending.isSeenThrough) {
      pending.givenUp = reason;
      return;
    }
    this.#hasUnknown = true;
    pending.reject(unknownOutcome(this.name.lease, 'its answer was not waited for', reason));
  }

  async #write(): Promise<void> {
    // Operations that are submitted in the same tick share a write.
    await Promise.resolve();
    for (let first; (first = this.#waiting[0]);) {
      const batch = new Batch(this.#kind);
      try {
        await first.context.runInAsyncScope(() => this.#settle(batch));
      } catch (error) {
        batch.reject(this.name.lease, error);
      }
      this.#nothingUnknown();
    }
    this.#writing = undefined;
  }

  #nothingUnknown(): void {
    this.#hasUnknown = false;
    for (const tell of this.#whenSure.splice(0)) tell();
  }

  /** Resolves when all callers have their answers, and no write of the batch can take effect later. */
  async #settle(batch: Batch<State, Operation, Result>): Promise<void> {
    const view = this.#view;
    const { signal } = this.#closing;
    const trouble = new Trouble(this.#context, this.name.lease);
    const how = { view, clock: this.#context.parts.clock, pace: trouble, signal };
    const over = { result: true };
    // A read costs less than a refused write and a read.
    let isReadFirst = this.#isShared && !this.#hasJustRead && !view.synced;
    const { version } = view;
    this.#hasJustRead = false;
    // Also if it closes: then these are rejected.
    batch.take(this.#waiting);
    const isSettled = await change<boolean>(how, (lease, look) => {
      const isMore = batch.take(this.#waiting);
      if (batch.isOver) return over;
      if (isReadFirst && !look.isFresh) return 'read';
      if (isReadFirst) this.#isShared = view.version !== version;
      isReadFirst = false;
      // It has to be read after all operations have been submitted.
      const isFresh = look.isFresh && !isMore;
      const reading = this.#reading(lease, isFresh);
      if (reading === 'doubtful') return 'read';
      batch.learn(reading?.record, this.#writer, this.name.lease);
      if (!batch.isInDoubt) this.#nothingUnknown();
      const before = reading?.state ?? this.#kind.initial;
      const { state, settle } = batch.applyTo(before);
      if (settle.length === 0 && !batch.isInDoubt) return over;
      const tell = (): boolean => {
        for (const one of settle) one();
        return true;
      };
      // Only another write ensures that an earlier one cannot take effect later.
      if (state === before && !batch.isInDoubt) {
        this.#hasJustRead = isFresh;
        return isFresh ? { result: tell() } : 'read';
      }
      if (!reading) return { write: () => this.#create() };
      const done = (): boolean => {
        tell();
        batch.written();
        return true;
      };
      return { write: () => this.#replace(batch, reading, state), done };
    });
    if (!isSettled) throw closed();
  }

  /** The known Lease may be an older object with this name. So an error counts only if the Lease was just read. */
  #reading(lease: Lease | undefined, isFresh: boolean): Reading<State> | undefined | 'doubtful' {
    if (!lease) return undefined;
    try {
      return readingOf(this.#kind, lease);
    } catch (error) {
      if (isFresh) throw error;
      return 'doubtful';
    }
  }

  async #replace(
    batch: Batch<State, Operation, Result>,
    reading: Reading<State>,
    next: State,
  ): Promise<LeaseOutcome> {
    const { changes } = this.#view;
    this.#sequence += 1;
    const sequence = this.#sequence;
    const write = { sequence, from: this.#kind.note(reading.state) };
    const wall = this.#context.parts.clock.wall();
    const lease = changedStateLease(this.#kind, reading, next, this.#writer, write, wall);
    batch.sending(sequence, reading.record);
    const outcome = await this.#context.api.replace(lease);
    if (outcome.kind === 'done') this.#view.wrote(outcome.body, changes);
    else if (outcome.kind === 'refused' || !outcome.sent) batch.notWritten(sequence);
    if (isConflict(outcome)) this.#isShared = true;
    return outcome;
  }

  async #create(): Promise<LeaseOutcome> {
    const { changes } = this.#view;
    const outcome = await this.#context.api.create(this.#newLease());
    if (outcome.kind === 'done') this.#view.wrote(outcome.body, changes);
    return outcome;
  }
}
