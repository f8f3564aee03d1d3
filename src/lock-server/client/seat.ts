import type { Clock } from '../../util/clock.ts';
import { isError, LeaseholdError, type LeaseholdErrorCode } from '../../util/errors.ts';
import { heldHere } from '../../primitives/lock/held-by.ts';
import type { Held, Hold } from '../../primitives/lock/held.ts';
import type { Caller, Leave } from '../../primitives/lock/until-held.ts';
import { HELLO_PART, MOST_OF_CLIENT, type Claim, type FromPartition } from '../server/messages.ts';
import { GracePeriods } from './grace-periods.ts';
import type { Link } from './link.ts';
import type { Service } from './service.ts';
import { Want, type Settle, type Wish } from './want.ts';

/** Fraction of the TTL by which a response extends validity, measured from when the request was sent. */
const COUNTS = 0.8;
/** `tryAcquire` fails if the partition's owner is not reached within this time. */
const TRY_PATIENCE_MS = 5_000;

const CLOSE_MS = 1_000;
/**
 * V8 keeps the deleted entries of a long-lived Map until a full garbage collection. Copying them costs a busy client a
 * fifth of its time, so the Map is replaced after this many deletions.
 */
const FRESH_MAP_AFTER = 64;

/**
 * Tracks the holds and waits of this process in one partition of a service, and how long the holds are valid. It is
 * attached to the partition's owner while the connection to that server is open. On each attach, a `hello` message
 * sends the full state to the server.
 */
export class Seat {
  readonly number: number;
  readonly service: Service;
  /** The connection to the server that owns the partition, if one does. */
  link: Link | undefined;
  /** The connection to the owner while the hello is postponed, see {@link attach}. */
  #pendingLink: Link | undefined;
  readonly #gracePeriods: GracePeriods;
  #wants = new Map<number, Want>();
  /** Number of attempts that have finished since the map of attempts was created. */
  #ended = 0;
  #detachedAt = -Infinity;
  #epoch = 0;
  #helloAt = 0;
  /**
   * Whether the server has acknowledged the last hello. Messages before the acknowledgement belong to an earlier hello.
   */
  #isHeard = false;
  /** Attempts that the last hello omitted, which makes the server free them. */
  #leftOut: readonly Want[] = [];
  #validUntil = -Infinity;
  /** The earliest time at which a server may expire the holds of this client. */
  #expiresAt = -Infinity;
  #isWatched = false;
  #isClosing = false;
  #cancelWatch: () => void = () => undefined;
  #cancelPatience: (() => void) | undefined;

  constructor(service: Service, number: number) {
    this.service = service;
    this.number = number;
    this.#gracePeriods = new GracePeriods(this.clock);
  }

  get clock(): Clock {
    return this.service.context.parts.clock;
  }

  get isEmpty(): boolean {
    return this.#wants.size === 0;
  }

  /**
   * Since when a caller has been waiting while the partition has no reachable owner; undefined if no such caller
   * exists.
   */
  get unansweredSince(): number | undefined {
    if (this.link) return undefined;
    for (const { state, caller, isTry } of this.#wants.values()) {
      if (isTry || (state !== 'waits' && state !== 'granted')) continue;
      return Math.max(caller.since, this.#detachedAt);
    }
    return undefined;
  }

  /** When the holds expire unless a server confirms them again, by the clock of this process. */
  get validUntil(): number {
    return Math.min(this.#validUntil, this.service.sessionValidUntil);
  }

  /** Computed on each call, as the timers of a stalled process do not fire. */
  get isValid(): boolean {
    if (this.clock.now() < this.validUntil) return true;
    this.#expire();
    return false;
  }

  /** Requests a lock. The returned function cancels the request. */
  wait(wish: Wish, caller: Caller, settle: Settle, reject: (error: unknown) => void): Leave {
    const want = this.#want(wish, caller, { settle, reject }, false);
    if (this.link) this.#request(want);
    return () => {
      if (want.state !== 'waits' && want.state !== 'granted') return undefined;
      return this.#leave(want);
    };
  }

  try(wish: Wish, caller: Caller): Promise<Held | undefined> {
    return new Promise((resolve, reject) => {
      const cancel = this.clock.schedule(TRY_PATIENCE_MS, () => {
        if (want.state !== 'waits' && want.state !== 'granted') return;
        void this.#leave(want);
        reject(this.service.unreachable());
      });
      const settle: Settle = (held) => {
        cancel();
        resolve(held);
      };
      const refuse = (error: unknown): void => {
        cancel();
        reject(isError(error) ? error : new Error(String(error)));
      };
      const want = this.#want(wish, caller, { settle, reject: refuse }, true);
      if (this.link) this.#request(want);
    });
  }

  /** Describes the holder of a lock, for error messages. Servers do not report which other process holds it. */
  heldBy(lock: string): string {
    const own = [...this.#those('holds')].find(({ name }) => name === lock);
    return own?.hold ? heldHere(own.hold) : 'another process holds it';
  }

  /** Whether the server has responded to a request for this lock, by queuing or granting it. */
  hasAnswered(lock: string): boolean {
    if (!this.link) return false;
    for (const { name, hasQueued, state } of this.#wants.values()) {
      if (name === lock && (hasQueued || state === 'holds')) return true;
    }
    return false;
  }

  /** Attaches to the server that has announced that it owns the partition. */
  attach(link: Link, epoch: number): void {
    // Ignore a delayed announcement from a previous owner.
    if ((this.link ?? this.#pendingLink) && epoch < this.#epoch) return;
    if (this.clock.now() >= this.validUntil) this.#expire();
    this.#epoch = epoch;
    // A hello would free the holds whose work is still stopping. It must not claim them either: a new owner could evict
    // a valid holder in favor of an expired one. So the hello waits for the end of their grace periods.
    if (this.#hasStopping) {
      if (this.link) this.detach(this.link);
      this.#pendingLink = link;
      return;
    }
    this.link = link;
    this.#pendingLink = undefined;
    this.#isHeard = false;
    this.#cancelPatience?.();
    this.#cancelPatience = undefined;
    this.#hello(link);
  }

  /** Called when the connection has closed, or the server no longer owns the partition. */
  detach(link: Link): void {
    if (this.#pendingLink === link) this.#pendingLink = undefined;
    if (this.link !== link) return;
    this.link = undefined;
    this.#detachedAt = this.clock.now();
    this.#leftOut = [];
    this.#beginPatience(link.ttl);
    if (this.unansweredSince !== undefined) this.service.silence.begin();
  }

  /**
   * Extends validity: the server has received a message sent at `sentAt`, and still owned the partition in this epoch.
   */
  confirmed(sentAt: number, epoch: number): void {
    if (!this.link || epoch !== this.#epoch || !this.#isHeard) return;
    // An expired hold stays lost, even if the response arrives before the expiry timer fires.
    if (this.clock.now() >= this.validUntil) this.#expire();
    this.#validUntil = Math.max(this.#validUntil, sentAt + COUNTS * this.link.ttl);
    this.#expiresAt = Math.max(this.#expiresAt, sentAt + this.link.ttl);
    if (this.clock.now() >= this.validUntil) return;
    for (const want of this.#wants.values()) if (want.state === 'granted') this.#give(want);
  }

  told(message: FromPartition): void {
    if (message[0] === 'ok') {
      const [, , epoch, lost] = message;
      if (epoch !== this.#epoch) return;
      this.#isHeard = true;
      this.confirmed(this.#helloAt, epoch);
      for (const number of lost)
        this.#lost(
          number,
          'another server has taken over, and this client did not report the hold in time',
        );
      for (const want of this.#leftOut) this.#over(want, true);
      this.#leftOut = [];
      // Resend pending downgrades: the request or its response may have been lost.
      for (const want of this.#wants.values()) if (want.onShared) this.#share(want);
      return;
    }
    if (!this.#isHeard) return;
    const want = this.#wants.get(message[2]);
    switch (message[0]) {
      case 'got':
        if (want) this.#granted(want, message[3], message[4]);
        else this.link?.send(['free', this.number, message[2]]);
        break;
      case 'queued':
        if (want?.state === 'waits') this.#queued(want, message[3], message[4], message[5]);
        break;
      case 'taken':
        if (want?.state === 'waits') {
          this.#over(want, true);
          want.settle(undefined);
        }
        break;
      case 'no':
        if (want?.state === 'waits') {
          this.#over(want, true);
          const code = message[3] as LeaseholdErrorCode;
          want.reject(
            new LeaseholdError(
              code,
              `lock ${want.name} of server ${this.service.name}: ${message[4]}`,
            ),
          );
        }
        break;
      case 'freed':
        if (want?.state === 'leaves') this.#over(want, true);
        break;
      case 'lost':
        this.#lost(message[2], message[3]);
        break;
      case 'wanted':
        if (want?.state === 'holds') want.askedFor(message[3]);
    }
  }

  async release(hold: Hold<Want>): Promise<void> {
    const want = hold.entry;
    if (!want.holds.delete(hold)) {
      // The hold is lost. Only the end of a `run` proves that the work under it has stopped.
      if (hold.isWorkOver) this.#gracePeriods.end(hold);
      return;
    }
    const confirmed = await this.#leave(want);
    if (confirmed !== undefined) hold.released(confirmed);
  }

  async downgrade(hold: Hold<Want>): Promise<Hold<Want> | undefined> {
    const want = hold.entry;
    want.mode = 'shared';
    const sharing = new Promise<boolean>((resolve) => (want.onShared = resolve));
    want.sharing = sharing;
    this.#share(want);
    const isShared = await sharing;
    if (!isShared || !want.valid) return undefined;
    want.holds.delete(hold);
    return want.give(this, { ...want.caller, since: this.clock.now() }, 'downgraded');
  }

  /**
   * Marks all holds as lost when the session ends, and detaches from the session's connection. Callers keep waiting,
   * and the hello of the next session requests their locks again.
   *
   * @param isRevoked - other processes may already treat the session as dead, so a grace period would protect nothing
   * @returns resolves when the grace periods of the holds have ended
   */
  endSession(reason: string, isRevoked: boolean): Promise<void> {
    this.#validUntil = -Infinity;
    this.#pendingLink = undefined;
    for (const want of this.#those('holds')) this.#lose(want, reason);
    if (isRevoked) this.#gracePeriods.endWhere((hold) => !hold.isDelegated);
    const { link } = this;
    // The goodbye may be delayed, and until then the server could grant these locks to the old session.
    for (const want of this.#those('waits', 'granted')) this.#free(want, link);
    for (const want of this.#those('stops')) {
      want.formerLink = link;
      this.#over(want, false);
    }
    if (link) this.detach(link);
    return this.#gracePeriods.ended();
  }

  refuseWaits(error: unknown): void {
    for (const want of this.#those('waits', 'granted')) {
      void this.#leave(want);
      want.reject(error);
    }
  }

  /** Rejects all waiters, and releases each hold when the work under it has ended. */
  async close(reason: LeaseholdError): Promise<void> {
    this.#isClosing = true;
    this.refuseWaits(reason);
    // The work callback may close the client synchronously. Yield first, because the hold registers the work only after
    // the callback returns.
    await Promise.resolve();
    await this.#closeHolds(reason);
    // Close again: the work may have created new holds by downgrading in the meantime.
    await this.#closeHolds(reason);
    // Closing releases a hold outside of `run` at once, whether it is lost or not.
    this.#gracePeriods.endWhere((hold) => !hold.isWorkRunning && !hold.isDelegated);
    await this.#gracePeriods.ended();
  }

  async #closeHolds(reason: LeaseholdError): Promise<void> {
    const close = async (want: Want): Promise<void> => {
      // Wait for a pending downgrade, because it replaces the hold.
      await want.sharing;
      await want.hold?.close(reason);
    };
    await Promise.all([...this.#those('holds')].map(close));
  }

  stop(): void {
    // Detach now, so that a late close event of the connection cannot start another timer.
    this.link = undefined;
    this.#pendingLink = undefined;
    this.#cancelWatch();
    this.#cancelPatience?.();
    // No server will confirm these releases any more.
    for (const want of this.#those('leaves')) this.#over(want, false);
  }

  get #hasStopping(): boolean {
    return this.#those('stops').next().done !== true;
  }

  /**
   * Yields the attempts in these states. The state is checked lazily, because handling one attempt may change the state
   * of others.
   */
  *#those(...states: readonly Want['state'][]): Generator<Want, void> {
    for (const want of [...this.#wants.values()]) if (states.includes(want.state)) yield want;
  }

  #want(
    wish: Wish,
    caller: Caller,
    answers: { readonly settle: Settle; readonly reject: (error: unknown) => void },
    isTry: boolean,
  ): Want {
    const want = new Want(this, this.service.nextWant(), wish, caller, answers, isTry);
    this.#wants.set(want.number, want);
    if (!this.link) this.service.silence.begin();
    return want;
  }

  #request(want: Want): void {
    const { number, name, mode, caller, of, isTry } = want;
    const { weight = 1, data = null } = caller;
    want.isSent = true;
    this.link?.send([isTry ? 'try' : 'get', this.number, number, name, mode, weight, of, data]);
  }

  #share(want: Want): void {
    this.link?.send(['share', this.number, want.number]);
  }

  #free(want: Want, link: Link | undefined): void {
    link?.send(['free', this.number, want.number]);
  }

  /** Sends all holds and waits to the owner, in several chunks if the message is long. */
  #hello(link: Link): void {
    this.#helloAt = this.clock.now();
    const holds = [...this.#those('holds')].map(({ claim }) => claim);
    const waiting = [...this.#those('waits', 'granted')];
    // Waiters that already have a ticket come first. Others are included up to the per-client limit.
    const queued = waiting
      .filter(({ isTry }) => !isTry)
      .sort((a, b) => Number(b.epoch > 0) - Number(a.epoch > 0))
      .slice(0, Math.max(0, MOST_OF_CLIENT - holds.length));
    const waits = queued.map(({ claim }) => claim);
    for (const want of waiting) want.state = 'waits';
    for (const want of this.#wants.values()) want.isSent = true;
    this.#leftOut = [...this.#those('leaves')];
    let part: { holds: Claim[]; waits: Claim[] } = { holds: [], waits: [] };
    let size = 0;
    const send = (isLast: boolean): void => {
      link.send(['hello', this.number, this.#epoch, part.holds, part.waits, isLast]);
      part = { holds: [], waits: [] };
      size = 0;
    };
    for (const [kind, claims] of [
      ['holds', holds],
      ['waits', waits],
    ] as const) {
      for (const claim of claims) {
        const { length } = JSON.stringify(claim);
        if (size > 0 && size + length > HELLO_PART) send(false);
        part[kind].push(claim);
        size += length;
      }
    }
    send(true);
    // The hello omitted the other attempts, which cancels any earlier request for them. Request them again.
    const claimed = new Set(queued);
    for (const want of waiting) if (!claimed.has(want)) this.#request(want);
  }

  #queued(want: Want, epoch: number, counter: number, before: number): void {
    want.epoch = epoch;
    want.counter = counter;
    if (want.hasQueued || want.isTry) return;
    want.hasQueued = true;
    want.caller.observe({ type: 'waiting', ...want.about, position: before });
  }

  #granted(want: Want, epoch: number, counter: number): void {
    if (want.state !== 'waits' && want.state !== 'holds') return;
    want.epoch = epoch;
    want.counter = counter;
    if (want.state === 'holds') {
      want.shared(true);
      return;
    }
    if (this.clock.now() < this.validUntil) {
      this.#give(want);
    } else {
      want.state = 'granted';
      this.link?.beat();
    }
  }

  #give(want: Want): void {
    want.state = 'holds';
    want.settle(want.give(this, want.caller, want.hasQueued ? 'granted' : 'created'));
    this.#watch();
  }

  /**
   * Releases the lock or cancels the wait at the server.
   *
   * @returns a promise of whether the server confirmed that; undefined if the attempt was never sent
   */
  #leave(want: Want): Promise<boolean> | undefined {
    want.state = 'leaves';
    if (!want.isSent) {
      this.#over(want, true);
      return undefined;
    }
    this.#free(want, this.link);
    if (!this.link) this.#beginPatience();
    return new Promise((resolve) => {
      // During shutdown, limit the wait for a server that may be down.
      const cancel = this.#isClosing
        ? this.clock.schedule(CLOSE_MS, () => resolve(false))
        : (): void => undefined;
      want.onOver = (confirmed) => {
        cancel();
        resolve(confirmed);
      };
    });
  }

  #over(want: Want, confirmed: boolean): void {
    want.state = 'over';
    this.#wants.delete(want.number);
    this.#ended += 1;
    if (this.#ended > FRESH_MAP_AFTER + this.#wants.size) {
      this.#wants = new Map(this.#wants);
      this.#ended = 0;
    }
    want.onOver?.(confirmed);
  }

  #lost(number: number, why: string): void {
    const want = this.#wants.get(number);
    if (want?.state === 'holds') {
      // The server has already removed the hold, so it gets no grace period.
      void this.#leave(want);
      want.lost(why);
    }
    if (want?.state !== 'waits' && want?.state !== 'granted') return;
    // The caller has not seen the revoked grant, so it waits again at the end of the queue.
    want.state = 'waits';
    want.epoch = 0;
    want.counter = 0;
    this.#request(want);
  }

  /** Aborts the work under a hold that a server may still count, and frees the hold when the work had time to stop. */
  #lose(want: Want, reason: string): void {
    const { hold } = want;
    want.state = 'stops';
    if (hold) this.#gracePeriods.start(hold, this.#expiresAt, () => this.#stopped(want));
    else this.#stopped(want);
    want.lost(reason);
  }

  /** Frees a lost hold at the server after its grace period has ended. */
  #stopped(want: Want): void {
    if (want.state === 'stops') void this.#leave(want);
    else this.#free(want, want.formerLink);
    const link = this.#pendingLink;
    if (link && !this.#hasStopping) this.service.owns(link, this.number, this.#epoch);
  }

  #expire(): void {
    for (const want of this.#those('holds')) {
      this.#lose(want, 'no lock server has confirmed it in time');
    }
  }

  /** Starts a timer that expires the holds when their validity ends. */
  #watch(): void {
    if (this.#isWatched) return;
    this.#isWatched = true;
    const delay = Math.max(1, this.validUntil - this.clock.now());
    this.#cancelWatch = this.clock.schedule(delay, () => {
      this.#isWatched = false;
      if (this.isValid && [...this.#those('holds')].length > 0) this.#watch();
    });
  }

  /** Starts a timer that finishes pending releases as unconfirmed if no server is reached for a full TTL. */
  #beginPatience(ttl = TRY_PATIENCE_MS): void {
    this.#cancelPatience ??= this.clock.schedule(ttl, () => {
      this.#cancelPatience = undefined;
      for (const want of this.#those('leaves')) this.#over(want, false);
    });
  }
}
