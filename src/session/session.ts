import { unlessAborted } from '../util/abort.ts';
import type { Clock } from '../util/clock.ts';
import type { Deps } from '../util/deps.ts';
import { chosenCrashDelayOf, crashDelayFor } from '../protocol/crash-delay.ts';
import { attemptId } from '../protocol/entry.ts';
import type { Observer } from '../util/events.ts';
import {
  CHALLENGE_ANNOTATION,
  HOLDER_PRINCIPAL_ANNOTATION,
  VOID_ANNOTATION,
  WAITS_ANNOTATION,
  type Lease,
} from '../protocol/lease.ts';
import { MARGIN, renewalInterval, validUntil } from '../protocol/validity.ts';
import { formatWaits, type Wait } from '../protocol/waits.ts';
import type { LeaseApi } from '../kube/lease/lease-api.ts';
import { KeepAlive, type Loss, type KeepAliveTimes } from './keep-alive.ts';
import type { Announcer } from '../kube/lease/announcer.ts';

/**
 * The maximum number of abandoned attempts per session. A session that reaches the limit accepts no new attempts. The
 * session's Lease lists every abandoned attempt, so the limit bounds the size of the Lease.
 */
const MAX_ABANDONED = 256;

/** Maximum number of renewals that `publish()` waits for. */
const MAX_PUBLISH_RENEWALS = 3;

/** A session with a long TTL retries as early as the default, because callers may be waiting for the renewal. */
const MAX_FIRST_RETRY_MS = 1_000;

/**
 * Returns the timing of a session. The owner relies on the session for 80 % of the TTL, measured from when the last
 * successful renewal was sent.
 */
export function sessionTimes(
  ttlSeconds: number,
  renewEvery = renewalInterval(ttlSeconds * 1_000),
): KeepAliveTimes {
  const ttl = ttlSeconds * 1_000;
  return {
    ttl,
    margin: ttl * MARGIN,
    renewEvery,
    retryEvery: Math.min(ttl / 15, MAX_FIRST_RETRY_MS),
  };
}

/** The lifecycle state of an attempt; see the diagram of {@link Attempt}. */
type AttemptState = 'current' | 'leaving' | 'gone' | 'void';

/**
 * One attempt of this process to hold a lock, to run a job or to pass a barrier. The attempt's id is never reused.
 * That id identifies the attempt's entry, an annotation on the Lease of the lock, job or barrier.
 *
 *     current --leave()--> leaving
 *     current, leaving --gone()--> gone
 *     current, leaving --abandon(), or gone() while a request has an unknown outcome--> void
 *
 * - current: the entry is valid, or will be valid when it is written.
 * - leaving: the process no longer relies on the entry, and is removing the entry from the Lease.
 * - gone: the Lease does not contain the entry, and no request can bring the entry back.
 * - void (abandoned): the entry may still be in the Lease, or appear later. All processes ignore the entry.
 *
 * If the session is lost, the entries stay for now, because other processes detect the dead session. If the
 * session was deleted, the attempts still remove their entries, because other processes need a TTL to detect a
 * deletion.
 */
export class Attempt {
  readonly session: Session;
  readonly id: string;
  /** The name of the Lease that has the attempt's entry. */
  readonly lease: string;
  /** The metadata of the attempt's entry, in its stored form; see `protocol/metadata.ts`. */
  readonly data: string | undefined;
  /**
   * Set if a request to add the attempt's entry had an unknown outcome, such as a timeout. The API server may still
   * apply that request at any time.
   */
  doubtful = false;
  /** The longest lock-delay that an extension of the hold may have stored, in seconds. */
  extendedLockDelay = 0;
  /** Whether work relies on the attempt. That is not so while it only requests a lock. */
  isReliedOn = (): boolean => true;
  /** Called when another process asks whether this attempt still holds the lock. */
  onChallenge: (() => void) | undefined;
  /**
   * Set while the attempt holds a lock. Called when its own process asks it to release that lock. The holder awaits
   * `postpone()` before it sends the release.
   */
  onReleaseRequested: ((reason: string, postpone: () => Promise<void>) => void) | undefined;
  #state: AttemptState = 'current';

  constructor(session: Session, id: string, lease: string, data: string | undefined) {
    this.session = session;
    this.id = id;
    this.lease = lease;
    this.data = data;
  }

  get state(): AttemptState {
    return this.#state;
  }

  /**
   * Marks the attempt as leaving. Call this before sending the request that removes the attempt's entry from the Lease.
   */
  leave(): void {
    if (this.#state === 'current') this.#setState('leaving', '');
  }

  /** Ends the attempt. Call this when the attempt's entry is known to be absent from the Lease. */
  gone(): void {
    if (this.doubtful)
      this.abandon('an API request got no clear response, and might still take effect');
    else this.#setState('gone', '');
  }

  /**
   * Declares the attempt invalid, so that all processes ignore its entry. An immediate renewal adds the attempt's id to
   * the list of abandoned attempts on the session's Lease.
   */
  abandon(why: string): void {
    this.#setState('void', why);
  }

  #setState(state: AttemptState, why: string): void {
    if (this.#state === 'gone' || this.#state === 'void') return;
    this.#state = state;
    this.session.changed(this, why);
  }
}

/**
 * The Lease that this process renews to prove that it is alive. No lock refers to a session until the API server has
 * confirmed the session's creation.
 */
export class Session {
  readonly name: string;
  readonly suffix: string;
  readonly uid: string;
  readonly ttl: number;
  readonly crashDelayMs: number;
  /**
   * The Pod or user that owns the session, if known. Lock entries include this value for the admission policies to
   * check.
   */
  readonly principal: string | undefined;
  readonly #keepAlive: KeepAlive;
  readonly #observe: Observer;
  readonly #announcer: Announcer;
  readonly #lost = new AbortController();
  readonly #retired = new AbortController();
  #allocated = 0;
  /** The attempts in the state `current` or `leaving`, by id. */
  readonly #attempts = new Map<string, Attempt>();
  /**
   * The ids of the attempts whose lock entries all processes must ignore. Each renewal writes these ids to the
   * session's Lease.
   */
  readonly #abandoned = new Set<string>();
  readonly #whenIdle: (() => void)[] = [];
  readonly #waits = new Map<number, () => Omit<Wait, 'number'> | undefined>();
  #lastWaitNumber = 0;
  /** Extra annotations that each renewal writes to the session's Lease. */
  readonly #published = new Map<string, string>();
  readonly #whenRenewed: (() => void)[] = [];
  readonly #clock: Clock;

  constructor(
    deps: Deps & { api: LeaseApi; announcer: Announcer; renewEvery?: number | undefined },
    suffix: string,
    lease: Lease,
    sentAt: number,
  ) {
    this.name = lease.metadata.name;
    this.suffix = suffix;
    this.uid = lease.metadata.uid ?? '';
    this.ttl = lease.spec?.leaseDurationSeconds ?? 0;
    this.crashDelayMs = crashDelayFor(this.ttl * 1_000, chosenCrashDelayOf(lease));
    this.principal = lease.metadata.annotations?.[HOLDER_PRINCIPAL_ANNOTATION];
    this.#clock = deps.clock;
    this.#observe = deps.observe;
    this.#announcer = deps.announcer;
    const holder = lease.spec?.holderIdentity ?? '';
    const times = sessionTimes(this.ttl, deps.renewEvery);
    // Sessions that begin together would otherwise renew together for ever. A short-lived one still never renews.
    const share = deps.spreadsRenewals ? 1 - deps.random() / 2 : 1;
    this.#keepAlive = new KeepAlive(
      {
        ...deps,
        times: { ...times, firstRenewalAfter: share * times.renewEvery },
        owner: {
          kind: 'session',
          isMine: (read) => read.spec?.holderIdentity === holder,
          renewal: (read, renewTime) => this.#renewal(read, renewTime),
          onWarning: (until) => {
            if (this.idle) return;
            const validForMs = until - deps.clock.now();
            this.#observe({ type: 'session-warning', session: this.name, validForMs });
          },
          onRenewed: () => {
            for (const notify of this.#whenRenewed.splice(0)) notify();
          },
          isReliedOn: () => this.#isHolding,
          onLost: (loss) => this.#onLost(loss),
        },
      },
      lease,
      sentAt,
    );
  }

  start(): void {
    this.#keepAlive.start();
  }

  /** Whether the process may rely on this session at this moment, by its own clock. */
  get valid(): boolean {
    return this.#keepAlive.valid;
  }

  get validUntil(): number {
    return this.#keepAlive.validUntil;
  }

  /** The earliest time at which others may find this session dead, unless it is renewed. A lock delay starts then. */
  get takeoverAt(): number {
    // A revocation may have directly followed the last successful renewal.
    return this.#keepAlive.expiresAt - (this.isRevoked ? this.ttl * 1_000 : 0);
  }

  /** How long the last successful renewal took, in milliseconds. */
  get latencyMs(): number {
    return this.#keepAlive.latencyMs;
  }

  /** Whether the next renewal should have succeeded by now, which points to an outage. */
  get isRenewalLate(): boolean {
    const ttl = this.ttl * 1_000;
    const expectedSentAt = this.#clock.now() - renewalInterval(ttl) - this.latencyMs;
    return this.validUntil < validUntil(expectedSentAt, ttl);
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Aborts when the process ends the session without having lost it. */
  get retired(): AbortSignal {
    return this.#retired.signal;
  }

  /** The reason why the session's locks are lost. Read it only after the session is lost. */
  get loss(): string {
    return `its session was lost, because ${(this.#lost.signal.reason as Loss).detail}`;
  }

  /**
   * Whether the session is lost because its Lease was deleted. Other processes notice the deletion, and then wait one
   * TTL before they take the session's locks.
   */
  get isDeleted(): boolean {
    return (this.#lost.signal.reason as Loss | undefined)?.reason === 'deleted';
  }

  /** Whether the session is lost because it was revoked. Others then wait only for the lock-delay, not for a TTL. */
  get isRevoked(): boolean {
    return (this.#lost.signal.reason as Loss | undefined)?.reason === 'taken';
  }

  get open(): boolean {
    return this.#abandoned.size < MAX_ABANDONED && this.valid;
  }

  get lease(): Lease {
    return this.#keepAlive.lease;
  }

  get attempts(): number {
    return this.#allocated;
  }

  /** Whether the session is unused: it holds no lock, waits for no lock, and is in no group. */
  get idle(): boolean {
    return this.#attempts.size === 0;
  }

  /** Whether all entries of this session are known to be permanently removed from their locks. */
  get settled(): boolean {
    return this.#attempts.size === 0 && this.#abandoned.size === 0;
  }

  untilIdle(): Promise<void> {
    if (this.idle) return Promise.resolve();
    return new Promise((resolve) => this.#whenIdle.push(resolve));
  }

  /** Makes an attempt with an id that was never used before. */
  newAttempt(lock: string, data?: string): Attempt {
    this.#allocated += 1;
    const id = attemptId(this.suffix, this.#allocated);
    const attempt = new Attempt(this, id, lock, data);
    this.#attempts.set(id, attempt);
    this.#announcer.attemptBegan(this.name, id, lock);
    return attempt;
  }

  attemptsOn(lease: string): Attempt[] {
    return [...this.#attempts.values()].filter((attempt) => attempt.lease === lease);
  }

  isCurrent(id: string): boolean {
    return this.#attempts.get(id)?.state === 'current';
  }

  /**
   * Marks a finished attempt as abandoned, so that all processes ignore its entry. The entry of a finished attempt can
   * reappear in a lock, for example after an etcd restore.
   */
  abandonIfFinished(id: string): void {
    if (this.#isFinished(id))
      this.#abandon(
        id,
        'the lock request had already ended, but its annotation reappeared in a Lease',
      );
  }

  get reportsRecords(): boolean {
    return this.#announcer.seen !== undefined;
  }

  /**
   * Sends the supervisor a copy of the lock's Lease. If this process dies, the supervisor can then release the lock
   * without a GET. Pass undefined when the Lease is no longer watched.
   */
  seen(id: string, record: Lease | undefined): void {
    this.#announcer.seen?.(id, record);
  }

  /**
   * Publishes that a caller waits for a lock, so that other processes can detect deadlocks. Each session renewal calls
   * `wait` and stores the result, unless the result is undefined.
   */
  publishWait(wait: () => Omit<Wait, 'number'> | undefined): {
    readonly number: number;
    readonly stop: () => void;
  } {
    this.#lastWaitNumber += 1;
    const number = this.#lastWaitNumber;
    this.#waits.set(number, wait);
    return { number, stop: () => void this.#waits.delete(number) };
  }

  get waits(): readonly Wait[] {
    return [...this.#waits].flatMap(([number, wait]) => {
      const now = wait();
      return now ? [{ number, ...now }] : [];
    });
  }

  /**
   * Adds an annotation to the session's Lease. Resolves when the annotation is stored, when the session is lost, or
   * after `MAX_PUBLISH_RENEWALS` renewals.
   */
  async publish(key: string, value: string): Promise<void> {
    this.#published.set(key, value);
    // A renewal that is already in flight lacks the annotation, so one try may not be enough. The tries are limited
    // in case another writer keeps removing the annotation.
    for (let tries = 0; tries < MAX_PUBLISH_RENEWALS && this.valid; tries += 1) {
      if (this.lease.metadata.annotations?.[key] === value) return;
      const renewed = new Promise<void>((resolve) => this.#whenRenewed.push(resolve));
      this.#keepAlive.renewNow();
      await unlessAborted(renewed, this.signal);
    }
  }

  /** Renews immediately, to find out whether the session was revoked or deleted. */
  checkNow(): void {
    this.#keepAlive.renewNow();
  }

  end(): Promise<void> {
    if (this.valid) this.#retired.abort();
    return this.#keepAlive.end();
  }

  #onLost(loss: Loss): void {
    if (this.#isHolding) this.#observe({ type: 'session-lost', session: this.name, ...loss });
    this.#lost.abort(loss);
  }

  get #isHolding(): boolean {
    return [...this.#attempts.values()].some((attempt) => attempt.isReliedOn());
  }

  #renewal(lease: Lease, renewTime: string): Lease {
    const {
      [CHALLENGE_ANNOTATION]: challenged,
      [WAITS_ANNOTATION]: _,
      ...annotations
    } = lease.metadata.annotations ?? {};
    if (challenged !== undefined) this.#respondToChallenge(challenged);
    for (const [key, value] of this.#published) annotations[key] = value;
    if (this.#abandoned.size > 0) annotations[VOID_ANNOTATION] = [...this.#abandoned].join(' ');
    const waits = this.#waits.size === 0 ? '' : formatWaits(this.waits);
    if (waits !== '') annotations[WAITS_ANNOTATION] = waits;
    return {
      ...lease,
      metadata: { ...lease.metadata, annotations },
      spec: { ...lease.spec, leaseDurationSeconds: this.ttl, renewTime },
    };
  }

  /** Called by an attempt when its state has changed. */
  changed(attempt: Attempt, why: string): void {
    const { id, state } = attempt;
    if (state !== 'leaving') this.#attempts.delete(id);
    if (state === 'void') this.#abandon(id, why);
    if (state === 'gone') this.#announcer.attemptSettled(id);
    if (this.idle) for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  #respondToChallenge(challenged: string): void {
    if (this.#isFinished(challenged)) this.#addAbandoned(challenged, 'challenged');
    else this.#attempts.get(challenged)?.onChallenge?.();
  }

  #abandon(id: string, why: string): void {
    this.#addAbandoned(id, why);
    if (this.valid) this.#keepAlive.renewNow();
  }

  #addAbandoned(id: string, why: string): void {
    this.#abandoned.add(id);
    this.#observe({ type: 'void', session: this.name, attempt: id, why });
  }

  /**
   * Whether the id belongs to a past attempt of this session. Returns false if the attempt is still active or already
   * listed as abandoned.
   */
  #isFinished(id: string): boolean {
    if (this.#attempts.has(id) || this.#abandoned.has(id)) return false;
    const [suffix, counter] = id.split('-');
    const count = Number(counter);
    return (
      suffix === this.suffix && Number.isInteger(count) && count >= 1 && count <= this.#allocated
    );
  }
}
