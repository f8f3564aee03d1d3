import type { Clock } from '../../util/clock.ts';
import type { WatchStream } from '../informer/watch-stream.ts';
import { noResponse, type Outcome } from '../outcome.ts';
import type { KubeRequest, Requests } from './transport.ts';

/** A request is overdue after this time, or after `LATENCY_FACTOR` times the recent latency if that is longer. */
const MIN_OVERDUE_MS = 1_000;
const LATENCY_FACTOR = 3;
/** How long a slow response counts as the recent latency. */
const LATENCY_WINDOW_MS = 30_000;
/** Each replacement reopens all watches, so a lossy network must not cause one after another. */
const MIN_REPLACE_INTERVAL_MS = 10_000;

type Sent = Omit<KubeRequest, 'query' | 'body'>;

interface InFlight {
  readonly request: Sent;
  readonly sentAt: number;
  readonly abort: AbortController;
}

/**
 * Replaces dead connections. After a failover, the open connections can stay silent while new ones work. A slow server
 * is silent too, so the evidence is a request that has no response although a later one of the same kind has.
 */
export class ConnectionMonitor {
  readonly #requests: Requests;
  readonly #clock: Clock;
  readonly #onOverdue: (request: Sent) => void;
  /** The requests in flight that are not {@link isQueued}, oldest first. */
  readonly #unqueued = new Set<InFlight>();
  readonly #overdue = new Set<InFlight>();
  /** Each function breaks one open watch. */
  readonly #watches = new Set<() => void>();
  #slowest = { latencyMs: 0, at: -Infinity };
  #replacedAt = -Infinity;

  constructor(requests: Requests, clock: Clock, onOverdue: (request: Sent) => void) {
    this.#requests = requests;
    this.#clock = clock;
    this.#onOverdue = onOverdue;
  }

  /** Whether a request is overdue that its caller does not hedge. */
  get hasOverdueCalls(): boolean {
    return [...this.#overdue].some(({ request }) => !request.isRetriedByCaller);
  }

  request<T>(request: KubeRequest): Promise<Outcome<T>> {
    return this.#track(request, (signal) => this.#requests.request<T>({ ...request, signal }));
  }

  async openWatch(
    ...[path, query, deadline, signal]: Parameters<Requests['openWatch']>
  ): Promise<Outcome<WatchStream>> {
    const outcome = await this.#track({ method: 'GET', path, signal }, (own) =>
      this.#requests.openWatch(path, query, deadline, own),
    );
    return outcome.kind === 'done' ? { ...outcome, body: this.#breakable(outcome.body) } : outcome;
  }

  /** Aborts the overdue requests, whose callers may have stopped waiting for them. */
  stop(): void {
    for (const { abort } of this.#overdue) abort.abort();
  }

  async #track<T>(
    request: Sent,
    send: (signal: AbortSignal) => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> {
    const { signal } = request;
    const call = { request, sentAt: this.#clock.now(), abort: new AbortController() };
    const abort = (): void => call.abort.abort();
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort);
    if (!isQueued(request)) this.#unqueued.add(call);
    const cancel = this.#clock.schedule(this.#overdueMsAt(call.sentAt), () => {
      this.#overdue.add(call);
      if (call.sentAt < this.#replacedAt) giveUp(call);
      else this.#onOverdue(request);
    });
    const outcome = await send(call.abort.signal);
    cancel();
    signal?.removeEventListener('abort', abort);
    this.#overdue.delete(call);
    if (this.#unqueued.delete(call) && outcome.kind !== 'unknown') this.#onResponse(call, outcome);
    const isGivenUp = outcome.kind === 'unknown' && call.abort.signal.aborted && !signal?.aborted;
    return isGivenUp ? noResponse(deadConnection(), outcome.sent) : outcome;
  }

  #onResponse({ request, sentAt }: InFlight, outcome: Outcome<unknown>): void {
    const now = this.#clock.now();
    if (now - sentAt >= this.#latencyAt(now)) this.#slowest = { latencyMs: now - sentAt, at: now };
    if (now < this.#replacedAt + MIN_REPLACE_INTERVAL_MS) return;
    for (const earlier of this.#unqueued) {
      // Half of the time is enough, because a renewal may be hedged shortly before it is overdue.
      if (sentAt - earlier.sentAt < this.#overdueMsAt(now) / 2) return;
      if (earlier.sentAt >= this.#replacedAt && overtakes(request, outcome, earlier.request)) {
        this.#replaceConnections(now);
        return;
      }
    }
  }

  /** A request that is not overdue yet may be on a new connection, so it is given up only when it becomes overdue. */
  #replaceConnections(now: number): void {
    this.#replacedAt = now;
    this.#requests.dropConnections?.();
    for (const call of this.#overdue) giveUp(call);
    for (const breakWatch of [...this.#watches]) breakWatch();
  }

  #breakable(stream: WatchStream): WatchStream {
    let onBroken: ((error: Error) => void) | undefined;
    const breakWatch = (): void => {
      this.#watches.delete(breakWatch);
      onBroken?.(deadConnection());
    };
    this.#watches.add(breakWatch);
    return {
      read: (onBytes, onEnd) => {
        onBroken = onEnd;
        if (!this.#watches.has(breakWatch)) breakWatch();
        stream.read(onBytes, (error) => {
          if (this.#watches.delete(breakWatch)) onEnd(error);
        });
      },
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      close: () => {
        this.#watches.delete(breakWatch);
        stream.close();
      },
    };
  }

  #latencyAt(now: number): number {
    return now - this.#slowest.at < LATENCY_WINDOW_MS ? this.#slowest.latencyMs : 0;
  }

  #overdueMsAt(now: number): number {
    return Math.max(MIN_OVERDUE_MS, LATENCY_FACTOR * this.#latencyAt(now));
  }
}

/** Whether the request may wait long for a connection. Its duration then says nothing about the server. */
function isQueued({ lane = 'requests' }: Sent): boolean {
  return lane === 'requests';
}

/**
 * Whether the earlier request should have got its response first. Reads take equally long. Writes do only for the same
 * object, because of webhooks, and only if they succeed, because a rejection does not wait for etcd.
 */
function overtakes(later: Sent, outcome: Outcome<unknown>, earlier: Sent): boolean {
  if (later.method !== earlier.method || outcome.status === 429) return false;
  if (later.method === 'GET') return true;
  return later.method === 'PUT' && later.path === earlier.path && outcome.kind === 'done';
}

/** A renewal stays open: its owner hedges it, and its response could still save the locks. */
function giveUp({ request, abort }: InFlight): void {
  if (!request.isRetriedByCaller) abort.abort();
}

function deadConnection(): Error {
  return new Error('the connection was replaced, because only new connections get responses');
}
