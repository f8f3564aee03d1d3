import type { ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { ExponentialBackoff } from '../../util/backoff.ts';
import type { Clock, Random } from '../../util/clock.ts';
import { isError } from '../../util/errors.ts';
import type { Outcome } from '../outcome.ts';
import { isShuttingDown, lacksPermission } from '../rejection.ts';
import type { Endpoint, RequestHeaders } from './endpoint.ts';
import type { Sockets } from './sockets.ts';
import type { KubeRequest } from './transport.ts';

/** A response is quick if it exceeds the baseline by less than this. */
const QUICK_MS = 1_000;
const MAX_BASELINE_MS = 3_000;
/** The backoff starts after this time, which is enough to leave a dead connection or replica. */
const GRACE_MS = 2_000;
const MAX_GAP_MS = 11_000;
const BACKOFF_EXPIRY_MS = 60_000;
/** The parameter `timeout` lets the API server work on a request for at least this multiple of its timeout. */
const MAX_STRETCH = 3;
const MIN_JITTER = 0.75;
/**
 * For this long after `dropAll()`, all idle connections count as new. Hundreds of hedged renewals can then share a few,
 * instead of each waiting for a TLS handshake.
 */
const NEW_CONNECTIONS_MS = 3_000;
/** Allows a new connection for most retries of one denied renewal, but only one a minute if the Role is gone. */
const DENIAL_BACKOFF = { initialMs: 50, maxMs: 60_000, jitter: [MIN_JITTER, 1] } as const;

export type ConnectionNeed = Pick<KubeRequest, 'method' | 'lane' | 'needsNewConnection'>;

/** How a request has ended. */
export interface Exchange<T> {
  readonly outcome: Outcome<T>;
  readonly isReused: boolean;
  readonly latencyMs: number;
  readonly cancelledBy?: 'caller' | 'timeout' | undefined;
}

/** What a caller asks before it repeats a request. */
export interface ConnectionBackoff {
  readonly isBackingOff: boolean;
  /** Whether a late response has shown that the server is slow and not gone. */
  readonly isCongested: boolean;
  /** @param maxGapMs - how long after the previous new connection the caller needs one at the latest */
  mayConnect(maxGapMs: number): boolean;
}

/** The connections that were opened since the server was last quick. */
interface Dials {
  readonly firstAt: number;
  readonly lastAt: number;
  /** The backoff after the last one. */
  readonly gapMs: number;
  /** The highest latency of a response since the first one; 0 while the server is silent. */
  slowestMs: number;
}

/**
 * Decides when a client opens and drops connections. The API server spends CPU time on each TLS handshake, even on an
 * abandoned one, so a fleet that keeps reconnecting can keep it down.
 *
 *     ready --two new connections, 2 s or more apart, and no quick response--> silent
 *     silent --a late response--> congested
 *     silent, congested --a quick response or refusal, or no new connection for a minute--> ready
 *
 * Unless it is ready, the client backs off: the gap between the connections of repeated requests grows. A late response
 * does not end that, or all clients would return while the server still has a backlog.
 */
export class ConnectionManager implements ConnectionBackoff {
  readonly #endpoint: Endpoint;
  readonly #sockets: Sockets;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #denialBackoff: ExponentialBackoff;
  #dials: Dials | undefined;
  /** Excludes watches: the API server opens them from its cache, so they say nothing about other requests. */
  #inFlight = 0;
  /** The lowest latency so far, which tells a distant server from a congested one. */
  #baselineMs = MAX_BASELINE_MS;
  #droppedAt = -Infinity;
  #staysOnDenialUntil = -Infinity;

  constructor(endpoint: Endpoint, sockets: Sockets, clock: Clock, random: Random = Math.random) {
    this.#endpoint = endpoint;
    this.#sockets = sockets;
    this.#clock = clock;
    this.#random = random;
    this.#denialBackoff = new ExponentialBackoff(DENIAL_BACKOFF, random);
  }

  get isBackingOff(): boolean {
    return (this.#recentDials?.gapMs ?? 0) > 0;
  }

  get isCongested(): boolean {
    return this.#slowestMs >= QUICK_MS;
  }

  mayConnect(maxGapMs: number): boolean {
    const { lastAt = -Infinity, gapMs = 0 } = this.#dials ?? {};
    // Without an open request, nothing would show that a stalled server responds again.
    return this.#inFlight === 0 || this.#clock.now() >= lastAt + Math.min(gapMs, maxGapMs);
  }

  /**
   * How long a request stays open if its caller would only send it again. On a server with a backlog, the retry would
   * wait as long, and add a handshake.
   */
  stretch(timeoutMs: number): number {
    return Math.max(timeoutMs, MAX_STRETCH * Math.min(timeoutMs, this.#slowestMs));
  }

  /** Starts a request on an idle or a new connection. Report its end to {@link finish}. */
  start(need: ConnectionNeed, path: string, headers: RequestHeaders): ClientRequest {
    const { method, lane = 'requests' } = need;
    if (need.needsNewConnection && this.#clock.now() > this.#droppedAt + NEW_CONNECTIONS_MS)
      this.#sockets.dropIdle(lane);
    const call = this.#endpoint.call(method, path, headers, this.#sockets.agent(lane));
    if (lane !== 'watches') {
      this.#inFlight += 1;
      call.once('socket', (socket) => {
        if (!call.reusedSocket) this.#onNewSocket(socket);
      });
    }
    // Behind a load balancer, the next connection may reach a healthy replica of the API server.
    return call.once('response', ({ statusCode = 0 }) => {
      if (statusCode >= 500) call.shouldKeepAlive = false;
    });
  }

  /** Drops the idle connections that would probably fail in the same way, and returns the outcome for the caller. */
  finish<T>(need: ConnectionNeed, exchange: Exchange<T>): Outcome<T> {
    const { outcome, cancelledBy, latencyMs } = exchange;
    this.#inFlight -= 1;
    if (!cancelledBy) this.#recordLatency(outcome, latencyMs);
    const isBroken = cancelledBy === 'timeout' || isStaleSocket(outcome);
    if (isBroken || (outcome.status ?? 0) >= 500) this.#sockets.dropIdle(need.lane ?? 'requests');
    if (need.lane === 'heartbeats' && need.method === 'PUT' && lacksPermission(outcome))
      this.#leaveDenyingReplica();
    return this.leaveIfShuttingDown(exchange);
  }

  /**
   * Leaves a replica that shuts down. Its `Retry-After` counts only on a new connection, which shows that the load
   * balancer still chooses that replica.
   */
  leaveIfShuttingDown<T>({
    outcome,
    isReused,
  }: Pick<Exchange<T>, 'outcome' | 'isReused'>): Outcome<T> {
    if (outcome.kind !== 'refused' || !isShuttingDown(outcome) || !isReused) return outcome;
    this.#sockets.dropAllIdle();
    return { ...outcome, retryAfter: 0 };
  }

  /** Drops all idle connections, because only new ones get responses. */
  dropAll(): void {
    this.#droppedAt = this.#clock.now();
    this.#sockets.dropAllIdle();
  }

  close(): void {
    this.#sockets.close();
  }

  get #slowestMs(): number {
    return this.isBackingOff ? (this.#dials?.slowestMs ?? 0) : 0;
  }

  get #recentDials(): Dials | undefined {
    const isRecent = this.#clock.now() < (this.#dials?.lastAt ?? -Infinity) + BACKOFF_EXPIRY_MS;
    return isRecent ? this.#dials : undefined;
  }

  /** A 429 says nothing good about the backlog, however soon it comes. */
  #recordLatency({ status }: Outcome<unknown>, latencyMs: number): void {
    if (status !== undefined) this.#baselineMs = Math.min(this.#baselineMs, latencyMs);
    if (latencyMs < this.#baselineMs + QUICK_MS && status !== 429) this.#dials = undefined;
    else if (this.#dials && status !== undefined)
      this.#dials.slowestMs = Math.max(this.#dials.slowestMs, latencyMs);
  }

  /** A connection counts only once TCP has connected. Until then, it costs the server nothing. */
  #onNewSocket(socket: Socket): void {
    if (socket.connecting) socket.once('connect', () => this.#onDial());
    else this.#onDial();
  }

  #onDial(): void {
    const lastAt = this.#clock.now();
    const { firstAt = lastAt, slowestMs = 0 } = this.#recentDials ?? {};
    const slowForMs = lastAt - firstAt;
    const jitter = MIN_JITTER + (1 - MIN_JITTER) * this.#random();
    const gapMs = slowForMs < GRACE_MS ? 0 : Math.min(2 * slowForMs, MAX_GAP_MS) * jitter;
    this.#dials = { firstAt, lastAt, gapMs, slowestMs };
  }

  /** A starting replica denies everything until it has loaded the roles, while the other replicas would renew the Lease. */
  #leaveDenyingReplica(): void {
    const now = this.#clock.now();
    if (now < this.#staysOnDenialUntil) return;
    if (now > this.#staysOnDenialUntil + DENIAL_BACKOFF.maxMs) this.#denialBackoff.reset();
    this.#staysOnDenialUntil = now + this.#denialBackoff.next();
    this.#sockets.dropIdle('heartbeats');
  }
}

/** Whether a reused connection was reset, which usually means that the server had just closed it as idle. */
export function isStaleSocket(outcome: Outcome<unknown>): boolean {
  if (outcome.kind !== 'unknown' || !isError(outcome.error)) return false;
  const error = outcome.error as Error & { code?: string; reused?: boolean };
  return error.reused === true && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}
