import type { Clock } from '../../util/clock.ts';
import { isError, LeaseholdError, type LeaseholdErrorCode } from '../../util/errors.ts';
import { counted } from '../../util/text.ts';
import { describeLocalHold } from '../../primitives/hold/process-hold.ts';
import type { Hold } from '../../primitives/hold/hold.ts';
import type { Caller, CancelWait } from '../../primitives/hold/backend.ts';
import { MAX_LOCKS_PER_CLIENT } from '../server/messages.ts';
import { GracePeriods } from './grace-periods.ts';
import { sendHello } from './hello.ts';
import { QueuedAttempts } from './queued-attempts.ts';
import type { ServerConnection } from './server-connection.ts';
import type { Service } from './service.ts';
import { Validity } from './validity.ts';
import { LockAttempt, type ResolveAttempt, type LockSpec } from './lock-attempt.ts';
import type { PartitionResponse } from '../server/decode.ts';

/** `tryAcquire()` fails if the server that owns the lock's partition is not reached within this time. */
const TRY_TIMEOUT_MS = 5_000;

const CLOSE_TIMEOUT_MS = 1_000;
/**
 * The Map of lock attempts is replaced by a copy after many deletions: this number plus the Map's current size. V8
 * retains the deleted entries of a long-lived Map until a full garbage collection. Without the replacement, a busy
 * client would spend a fifth of its time copying those entries.
 */
const REBUILD_MAP_AFTER = 64;

/**
 * Tracks the locks that this process holds or waits for in one partition. Whenever this client attaches to the server
 * that owns the partition, it sends a `hello` message that lists all those locks.
 */
export class PartitionClient {
  readonly number: number;
  readonly service: Service;
  readonly validity: Validity;
  /** The connection to the server that owns the partition, if one does. */
  connection: ServerConnection | undefined;
  /**
   * The connection to the partition's owner, if {@link attach} was postponed. The client attaches to this connection
   * once all work that used a lost lock has had time to stop.
   */
  #pendingConnection: ServerConnection | undefined;
  readonly #gracePeriods: GracePeriods;
  readonly #queued = new QueuedAttempts((lock) => this.heldBy(lock));
  #attempts = new Map<number, LockAttempt>();
  /** Number of attempts that have finished since the map of attempts was created. */
  #finishedCount = 0;
  #detachedAt = -Infinity;
  #epoch = 0;
  #helloAt = 0;
  /**
   * Whether the server has acknowledged the last `hello` message, which lists this client's locks. Until then, the
   * client ignores the server's messages, because they refer to an earlier state.
   */
  #isHelloAcked = false;
  /**
   * The lock attempts that the last `hello` message left out, because this client was already releasing them. A `hello`
   * message lists the client's locks, and the server releases every lock that is not listed.
   */
  #omitted: readonly LockAttempt[] = [];
  /** Whether a hold has expired since the last confirmation. In an outage, that precedes the loss of the session. */
  #hasHoldExpired = false;
  #isClosing = false;
  #cancelReleaseTimeout: (() => void) | undefined;

  constructor(service: Service, number: number) {
    this.service = service;
    this.number = number;
    this.#gracePeriods = new GracePeriods(this.clock);
    this.validity = new Validity(service, {
      exist: () => [...this.#inState('holds')].length > 0,
      expire: () => this.#expire(),
    });
  }

  get clock(): Clock {
    return this.service.context.deps.clock;
  }

  /** Whether the process holds a lock of this partition, or did so when it lost contact. */
  get wasHolding(): boolean {
    return this.#hasHoldExpired || [...this.#inState('holds')].length > 0;
  }

  get isEmpty(): boolean {
    return this.#attempts.size === 0;
  }

  /**
   * The time at which a caller began to wait for this partition's unreachable server. Undefined if the server is
   * reachable, or if no caller is waiting.
   */
  get unreachableSince(): number | undefined {
    if (this.connection) return undefined;
    for (const { state, caller, isTry } of this.#attempts.values()) {
      if (isTry || (state !== 'waits' && state !== 'granted')) continue;
      return Math.max(caller.since, this.#detachedAt);
    }
    return undefined;
  }

  /** Requests a lock. The returned function cancels the request. */
  wait(
    spec: LockSpec,
    caller: Caller,
    settle: ResolveAttempt,
    reject: (error: unknown) => void,
  ): CancelWait {
    const attempt = this.#addAttempt(spec, caller, { settle, reject }, false);
    if (this.connection) this.#sendRequest(attempt);
    return () => {
      if (attempt.state !== 'waits' && attempt.state !== 'granted') return undefined;
      return this.#leave(attempt);
    };
  }

  try(spec: LockSpec, caller: Caller): Promise<Hold | undefined> {
    return new Promise((resolve, reject) => {
      const cancel = this.clock.schedule(TRY_TIMEOUT_MS, () => {
        if (attempt.state !== 'waits' && attempt.state !== 'granted') return;
        void this.#leave(attempt);
        reject(this.service.unreachable());
      });
      const settle: ResolveAttempt = (held) => {
        cancel();
        resolve(held);
      };
      const fail = (error: unknown): void => {
        cancel();
        reject(isError(error) ? error : new Error(String(error)));
      };
      const attempt = this.#addAttempt(spec, caller, { settle, reject: fail }, true);
      if (this.connection) this.#sendRequest(attempt);
    });
  }

  /** Describes the holder of a lock, for error messages. Servers do not report which other process holds it. */
  heldBy(lock: string): string {
    const own = [...this.#inState('holds')].find(({ name }) => name === lock);
    const held = own?.hold ? describeLocalHold(own.hold) : 'another process holds the lock';
    const limited = [...this.#inState('waits')].find((one) => one.name === lock && one.stricter);
    if (!limited?.stricter) return held;
    const [session, limit] = limited.stricter;
    return `${held}; when the wait began, session ${session} limited it to ${counted(limit, 'permit')}`;
  }

  /** Whether the server has responded to a request for this lock, by queuing or granting it. */
  hasResponded(lock: string): boolean {
    if (!this.connection) return false;
    for (const { name, hasQueued, state } of this.#attempts.values()) {
      if (name === lock && (hasQueued || state === 'holds')) return true;
    }
    return false;
  }

  /** Starts using this connection for the partition. Called when the server reports that it owns the partition. */
  attach(connection: ServerConnection, epoch: number): void {
    // Ignore a delayed ownership message from a server that owned the partition earlier.
    if ((this.connection ?? this.#pendingConnection) && epoch < this.#epoch) return;
    this.validity.expireIfOverdue();
    this.#epoch = epoch;
    // This process has lost a lock, and the work that used the lock is still stopping. Postpone the `hello` message,
    // which lists this client's locks, because no list would be correct yet. Omitting the lost lock would make the
    // server release it too early. Including the lost lock could make a new server take it from its valid holder.
    if (this.#hasStopping) {
      if (this.connection) this.detach(this.connection);
      this.#pendingConnection = connection;
      return;
    }
    this.connection = connection;
    this.#pendingConnection = undefined;
    this.#isHelloAcked = false;
    this.#cancelReleaseTimeout?.();
    this.#cancelReleaseTimeout = undefined;
    this.#sendHello(connection);
  }

  /** Called when the connection has closed, or the server no longer owns the partition. */
  detach(connection: ServerConnection): void {
    if (this.#pendingConnection === connection) this.#pendingConnection = undefined;
    if (this.connection !== connection) return;
    this.connection = undefined;
    this.#detachedAt = this.clock.now();
    this.#omitted = [];
    this.#startReleaseTimeout(connection.ttl);
    if (this.unreachableSince !== undefined) this.service.outageReporter.onUnreachable();
  }

  /**
   * Extends the validity of the held locks, after the server has confirmed that it still owns the partition.
   *
   * @param sentAt - when this client sent the message that the server has responded to
   * @param epoch - the server's period of ownership of the partition
   */
  confirmed(sentAt: number, epoch: number): void {
    if (!this.connection || epoch !== this.#epoch || !this.#isHelloAcked) return;
    // Expire overdue locks first. A late response must not revive them, even if it arrives before the expiry timer
    // fires.
    this.validity.expireIfOverdue();
    this.#hasHoldExpired = false;
    this.validity.extend(sentAt, this.connection.ttl);
    if (this.clock.now() >= this.validity.validUntil) return;
    for (const attempt of this.#attempts.values())
      if (attempt.state === 'granted') this.#deliverGrant(attempt);
  }

  handleMessage(message: PartitionResponse): void {
    if (message.kind === 'ok') {
      const { epoch, lost } = message;
      if (epoch !== this.#epoch) return;
      this.#isHelloAcked = true;
      this.confirmed(this.#helloAt, epoch);
      for (const number of lost)
        this.#onLost(
          number,
          'another server has taken over, and this client did not re-register its lock there in time',
        );
      for (const attempt of this.#omitted) this.#finish(attempt, true);
      this.#omitted = [];
      // Resend pending downgrades: the request or its response may have been lost.
      for (const attempt of this.#attempts.values())
        if (attempt.onDowngraded) this.#sendDowngrade(attempt);
      return;
    }
    if (!this.#isHelloAcked) return;
    const attempt = this.#attempts.get(message.id);
    switch (message.kind) {
      case 'got':
        if (attempt) this.#onGranted(attempt, message.epoch, message.counter);
        else this.connection?.send(['free', this.number, message.id]);
        break;
      case 'queued':
        if (attempt?.state !== 'waits') break;
        attempt.stricter = message.stricter;
        this.#onQueued(attempt, message.epoch, message.counter, message.before);
        break;
      case 'taken':
        if (attempt?.state === 'waits') {
          this.#finish(attempt, true);
          attempt.settle(undefined);
        }
        break;
      case 'no':
        if (attempt?.state === 'waits') {
          this.#finish(attempt, true);
          const code = message.code as LeaseholdErrorCode;
          attempt.reject(
            new LeaseholdError(
              code,
              `lock ${attempt.name} on lock server ${this.service.name}: ${message.reason}`,
            ),
          );
        }
        break;
      case 'freed':
        if (attempt?.state === 'leaves') this.#finish(attempt, true);
        break;
      case 'lost':
        this.#onLost(message.id, message.reason);
        break;
      case 'wanted':
        if (attempt?.state === 'holds') attempt.onReleaseRequested(message.reason);
    }
  }

  release(hold: Hold<LockAttempt>): Promise<void> {
    const attempt = hold.entry;
    if (!attempt.holds.delete(hold)) {
      // The lock was already lost. End its grace period early only if the `run()` callback has returned, because
      // nothing else proves that the work has stopped.
      if (hold.callbacks.isOver) this.#gracePeriods.end(hold);
      return Promise.resolve();
    }
    return (
      this.#leave(attempt)?.then((confirmed) => hold.reportReleased(confirmed)) ?? Promise.resolve()
    );
  }

  async downgrade(hold: Hold<LockAttempt>): Promise<Hold<LockAttempt> | undefined> {
    const attempt = hold.entry;
    attempt.mode = 'shared';
    const sharing = new Promise<boolean>((resolve) => (attempt.onDowngraded = resolve));
    attempt.pendingDowngrade = sharing;
    this.#sendDowngrade(attempt);
    const isShared = await sharing;
    if (!isShared || !attempt.valid) return undefined;
    attempt.holds.delete(hold);
    const reader = { ...attempt.caller, since: this.clock.now() };
    return hold.onDowngraded(attempt.createHold(this, reader, 'downgraded'));
  }

  /**
   * Marks all held locks as lost when the session ends, and detaches from the session's connection. Waiting callers
   * keep waiting, and the next session requests their locks again.
   *
   * A lost lock is normally released only after a grace period, in which its work can stop.
   *
   * @param isRevoked - whether the session was revoked. If so, the grace periods are skipped: they protect nothing,
   *   because other processes may already treat the session as dead. Only a lock that is held on behalf of another
   *   program keeps its grace period
   * @returns resolves when the grace periods of the lost locks have ended
   */
  endSession(reason: string, isRevoked: boolean): Promise<void> {
    this.validity.end();
    this.#hasHoldExpired = false;
    this.#pendingConnection = undefined;
    for (const attempt of this.#inState('holds')) this.#abortHold(attempt, reason);
    if (isRevoked) {
      // Locks of earlier sessions keep their grace periods, because nobody has revoked those sessions.
      const ofSession = new Set<Hold['entry']>(this.#inState('stops'));
      this.#gracePeriods.endWhere((hold) => ofSession.has(hold.entry) && !hold.isDelegated);
    }
    const { connection } = this;
    // Cancel pending lock requests now. The `bye` message that ends the session may be delayed, and until then the
    // server could grant these locks to the old session.
    for (const attempt of this.#inState('waits', 'granted')) this.#sendFree(attempt, connection);
    for (const attempt of this.#inState('stops')) {
      attempt.formerConnection = connection;
      this.#finish(attempt, false);
    }
    if (connection) this.detach(connection);
    return this.#gracePeriods.ended();
  }

  rejectWaiters(error: unknown): void {
    for (const attempt of this.#inState('waits', 'granted')) {
      void this.#leave(attempt);
      attempt.reject(error);
    }
  }

  /** Rejects all waiters. Releases each held lock after the work that uses the lock has ended. */
  async close(reason: LeaseholdError): Promise<void> {
    this.#isClosing = true;
    this.rejectWaiters(reason);
    // A listener of the event `acquired` may have called `close()`. Yield once, so that the grant completes first.
    await Promise.resolve();
    await this.#closeHolds(reason);
    // Close the held locks a second time. A running callback may have downgraded its lock in the meantime, and a
    // downgrade creates a new `Hold` object.
    await this.#closeHolds(reason);
    // After a shutdown signal, the work of a lost lock from `acquire()` keeps its time to stop.
    const { releaseWait } = this.service.context.deps;
    if (releaseWait?.isActive)
      await Promise.race([this.#gracePeriods.ended(), releaseWait.ended()]);
    // A lost lock is normally released after a delay (grace period). Skip the delay if no `run()` callback is using the
    // lock, because `close()` releases valid locks without a callback immediately too. Keep the delay if the lock is
    // held on behalf of another program, because that program may still be working.
    this.#gracePeriods.endWhere((hold) => !hold.callbacks.isRunning && !hold.isDelegated);
    await this.#gracePeriods.ended();
  }

  async #closeHolds(reason: LeaseholdError): Promise<void> {
    const close = async (attempt: LockAttempt): Promise<void> => {
      // Wait for a pending downgrade first, because it replaces `attempt.hold` with a new object.
      await attempt.pendingDowngrade;
      await attempt.hold?.close(reason);
    };
    await Promise.all([...this.#inState('holds')].map(close));
  }

  stop(): void {
    // Detach now, so that a late close event of the connection cannot start another timer.
    this.connection = undefined;
    this.#pendingConnection = undefined;
    this.validity.stop();
    this.#cancelReleaseTimeout?.();
    // Stop waiting for the server to confirm pending lock releases, because no response can arrive any more.
    for (const attempt of this.#inState('leaves')) this.#finish(attempt, false);
  }

  get #hasStopping(): boolean {
    return this.#inState('stops').next().done !== true;
  }

  /**
   * Yields the attempts in these states. The state is checked lazily, because handling one attempt may change the state
   * of others.
   */
  *#inState(...states: readonly LockAttempt['state'][]): Generator<LockAttempt, void> {
    for (const attempt of [...this.#attempts.values()])
      if (states.includes(attempt.state)) yield attempt;
  }

  #addAttempt(
    spec: LockSpec,
    caller: Caller,
    callbacks: { readonly settle: ResolveAttempt; readonly reject: (error: unknown) => void },
    isTry: boolean,
  ): LockAttempt {
    const attempt = new LockAttempt(
      this,
      this.service.nextAttemptId(),
      spec,
      caller,
      callbacks,
      isTry,
    );
    this.#attempts.set(attempt.number, attempt);
    if (!this.connection) this.service.outageReporter.onUnreachable();
    return attempt;
  }

  #sendRequest(attempt: LockAttempt): void {
    const { number, name, mode, caller, of, isTry } = attempt;
    const { weight = 1, data = null } = caller;
    attempt.isSent = true;
    this.connection?.send([
      isTry ? 'try' : 'get',
      this.number,
      number,
      name,
      mode,
      weight,
      of,
      data,
    ]);
  }

  #sendDowngrade(attempt: LockAttempt): void {
    this.connection?.send(['share', this.number, attempt.number]);
  }

  #sendFree(attempt: LockAttempt, connection: ServerConnection | undefined): void {
    connection?.send(['free', this.number, attempt.number]);
  }

  /** Sends the `hello` message, which lists all held and awaited locks, to the partition's owner. */
  #sendHello(connection: ServerConnection): void {
    this.#helloAt = this.clock.now();
    const holds = [...this.#inState('holds')].map(({ claim }) => claim);
    const waiting = [...this.#inState('waits', 'granted')];
    // The message may list at most `MAX_LOCKS_PER_CLIENT` locks. Prefer waiters that already have a queue position
    // (`epoch > 0`).
    const queued = waiting
      .filter(({ isTry }) => !isTry)
      .sort((a, b) => Number(b.epoch > 0) - Number(a.epoch > 0))
      .slice(0, Math.max(0, MAX_LOCKS_PER_CLIENT - holds.length));
    const waits = queued.map(({ claim }) => claim);
    for (const attempt of waiting) attempt.state = 'waits';
    for (const attempt of this.#attempts.values()) attempt.isSent = true;
    this.#omitted = [...this.#inState('leaves')];
    sendHello(connection, this.number, this.#epoch, holds, waits);
    // The server cancels every lock request that the `hello` message omits, so send those requests again.
    const claimed = new Set(queued);
    for (const attempt of waiting) if (!claimed.has(attempt)) this.#sendRequest(attempt);
  }

  #onQueued(attempt: LockAttempt, epoch: number, counter: number, before: number): void {
    attempt.epoch = epoch;
    attempt.counter = counter;
    if (attempt.hasQueued || attempt.isTry) return;
    attempt.hasQueued = true;
    this.#queued.add(attempt);
    attempt.caller.observe({ type: 'waiting', ...attempt.eventFields, position: before });
  }

  #onGranted(attempt: LockAttempt, epoch: number, counter: number): void {
    if (attempt.state !== 'waits' && attempt.state !== 'holds') return;
    attempt.epoch = epoch;
    attempt.counter = counter;
    if (attempt.state === 'holds') {
      attempt.finishDowngrade(true);
      return;
    }
    if (this.clock.now() < this.validity.validUntil) {
      this.#deliverGrant(attempt);
    } else {
      attempt.state = 'granted';
      this.connection?.sendHeartbeat();
    }
  }

  #deliverGrant(attempt: LockAttempt): void {
    attempt.state = 'holds';
    this.#queued.delete(attempt);
    attempt.settle(
      attempt.createHold(this, attempt.caller, attempt.hasQueued ? 'granted' : 'created'),
    );
    this.validity.startExpiryTimer();
  }

  /**
   * Asks the server to release the lock, or to cancel the wait.
   *
   * @returns a promise of whether the server confirmed that; undefined if the lock request was never sent
   */
  #leave(attempt: LockAttempt): Promise<boolean> | undefined {
    attempt.state = 'leaves';
    this.#queued.delete(attempt);
    if (!attempt.isSent) {
      this.#finish(attempt, true);
      return undefined;
    }
    this.#sendFree(attempt, this.connection);
    if (!this.connection) this.#startReleaseTimeout();
    return new Promise((resolve) => {
      // During shutdown, limit the wait for a server that may be down.
      const cancel = this.#isClosing
        ? this.clock.schedule(CLOSE_TIMEOUT_MS, () => resolve(false))
        : undefined;
      attempt.onFinished = (confirmed) => {
        cancel?.();
        resolve(confirmed);
      };
    });
  }

  #finish(attempt: LockAttempt, confirmed: boolean): void {
    attempt.state = 'over';
    this.#queued.delete(attempt);
    this.#attempts.delete(attempt.number);
    this.#finishedCount += 1;
    if (this.#finishedCount > REBUILD_MAP_AFTER + this.#attempts.size) {
      this.#attempts = new Map(this.#attempts);
      this.#finishedCount = 0;
    }
    attempt.onFinished?.(confirmed);
  }

  #onLost(number: number, reason: string): void {
    const attempt = this.#attempts.get(number);
    if (attempt?.state === 'holds') {
      // Release without a grace period, because the server has already taken the lock from this client.
      void this.#leave(attempt);
      attempt.lost(reason);
    }
    if (attempt?.state !== 'waits' && attempt?.state !== 'granted') return;
    // The server revoked a grant that was not yet delivered to the caller. Request the lock again, at the end of the
    // queue.
    attempt.state = 'waits';
    attempt.epoch = 0;
    attempt.counter = 0;
    this.#sendRequest(attempt);
  }

  /**
   * Marks a held lock as lost, which aborts its work. The server may still consider the lock held, so it is released
   * only after a grace period in which the work can stop.
   */
  #abortHold(attempt: LockAttempt, reason: string): void {
    const { hold } = attempt;
    attempt.state = 'stops';
    if (hold)
      this.#gracePeriods.start(hold, this.validity.expiresAt, () =>
        this.#onGracePeriodEnd(attempt),
      );
    else this.#onGracePeriodEnd(attempt);
    attempt.lost(reason);
  }

  /** Releases a lost lock at the server. Called after the work that used the lock has had time to stop. */
  #onGracePeriodEnd(attempt: LockAttempt): void {
    if (attempt.state === 'stops') void this.#leave(attempt);
    else this.#sendFree(attempt, attempt.formerConnection);
    const connection = this.#pendingConnection;
    if (connection && !this.#hasStopping)
      this.service.onPartitionOwned(connection, this.number, this.#epoch);
  }

  #expire(): void {
    for (const attempt of this.#inState('holds')) {
      this.#hasHoldExpired = true;
      this.#abortHold(attempt, 'no lock server has confirmed in time that the lock is still held');
    }
  }

  /**
   * Starts a timeout for lock releases that no server has confirmed yet. If the client reaches no server within `ttl`
   * ms, it stops waiting for the confirmations.
   */
  #startReleaseTimeout(ttl = TRY_TIMEOUT_MS): void {
    this.#cancelReleaseTimeout ??= this.clock.schedule(ttl, () => {
      this.#cancelReleaseTimeout = undefined;
      for (const attempt of this.#inState('leaves')) this.#finish(attempt, false);
    });
  }
}
