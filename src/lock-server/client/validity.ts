import type { Clock } from '../../util/clock.ts';
import type { Service } from './service.ts';

/**
 * A server response keeps the client's locks valid for this fraction of the TTL. The time counts from when the client
 * sent the request.
 */
const VALIDITY_FRACTION = 0.8;

/** The locks that this process holds in one partition. */
interface Holds {
  readonly exist: () => boolean;
  /** Marks them all as lost. */
  readonly expire: () => void;
}

/** Tracks how long the held locks of one partition stay valid, and expires them afterwards. */
export class Validity {
  readonly #service: Service;
  readonly #clock: Clock;
  readonly #holds: Holds;
  #validUntil = -Infinity;
  #expiresAt = -Infinity;
  #hasExpiryTimer = false;
  #cancelExpiryTimer: () => void = () => undefined;

  constructor(service: Service, holds: Holds) {
    this.#service = service;
    this.#clock = service.context.deps.clock;
    this.#holds = holds;
  }

  /** The earliest time at which a server may expire the locks that this client holds. */
  get expiresAt(): number {
    return this.#expiresAt;
  }

  /**
   * Until when this process may rely on the held locks, by its own clock. Each confirmation from the server extends
   * this time, but never beyond the validity of the session.
   */
  get validUntil(): number {
    return Math.min(this.#validUntil, this.#service.sessionValidUntil);
  }

  /** The earliest time at which a server may grant the held locks to another client. */
  get takeoverAt(): number {
    return Math.min(this.#expiresAt, this.#service.sessionTakeoverAt);
  }

  /**
   * Whether the held locks are still valid. It reads the clock on each call, because the expiry timer does not fire
   * while the process is stalled.
   */
  get isValid(): boolean {
    if (this.#clock.now() < this.validUntil) return true;
    this.#holds.expire();
    return false;
  }

  expireIfOverdue(): void {
    if (this.#clock.now() >= this.validUntil) this.#holds.expire();
  }

  /** @param sentAt - when this client sent the message that the server has responded to */
  extend(sentAt: number, ttl: number): void {
    this.#validUntil = Math.max(this.#validUntil, sentAt + VALIDITY_FRACTION * ttl);
    this.#expiresAt = Math.max(this.#expiresAt, sentAt + ttl);
  }

  /** Ends the validity, until a server confirms the next session. */
  end(): void {
    this.#validUntil = -Infinity;
  }

  /** Starts a timer that marks the held locks as lost when `validUntil` passes. */
  startExpiryTimer(): void {
    if (this.#hasExpiryTimer) return;
    this.#hasExpiryTimer = true;
    const delay = Math.max(1, this.validUntil - this.#clock.now());
    this.#cancelExpiryTimer = this.#clock.schedule(delay, () => {
      this.#hasExpiryTimer = false;
      if (this.isValid && this.#holds.exist()) this.startExpiryTimer();
    });
  }

  stop(): void {
    this.#cancelExpiryTimer();
  }
}
