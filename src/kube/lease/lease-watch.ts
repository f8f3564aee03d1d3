import { inBackground, type Clock, type Random } from '../../util/clock.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { LeaseApi } from './lease-api.ts';
import {
  isMissing,
  noResponse as failed,
  type Done,
  type Failure,
  type LeaseOutcome,
  type Refused,
} from '../outcome.ts';
import {
  keepConnected,
  WATCH_END_GRACE_MS,
  OPEN_DEADLINE_MS,
  readConnection,
  type Ending,
} from '../transport/keep-connected.ts';
import type { WatchStream } from '../informer/watch-stream.ts';
import { WatchError, WatchReader, type WatchedState } from './watch-reader.ts';

export interface WatchListener {
  /**
   * Called before each attempt to open the watch. If the new watch reports a state as `initial`, that state is at least
   * as recent as this call. A watch that starts from resourceVersion 0 gives no such guarantee: its events may be
   * older.
   */
  opening(): void;
  /** The server has accepted the watch, but may not have reported a state yet. */
  opened(): void;
  /** Reads the Lease with a GET and updates the cache. Used if the watch does not send an initial state. */
  read(signal: AbortSignal): Promise<LeaseOutcome>;
  state(state: WatchedState): void;
  /**
   * Called when the initial GET has found no Lease. The watch then has no event to deliver, so it does not count as
   * lagging.
   */
  nothingToReport(): void;
  /** The watch was interrupted and is reconnecting. Changes are not reported in the meantime. */
  failed(failure: Failure): void;
}

interface LeaseEnding {
  readonly failure: Failure | undefined;
  /**
   * What this connection revealed about its {@link WatchMode}. `refused`: the server does not support the mode.
   * `doubtful`: the connection ended before the initial state arrived, so the mode may be unsupported.
   */
  readonly mode?: 'refused' | 'doubtful';
}

/**
 * A watch with bookmarks reconnects after this long without data. The timeout is not reported as an error, because API
 * servers do not guarantee bookmarks, although they usually send one every minute.
 */
const IDLE_TIMEOUT_MS = 90_000;
/** The base value of `timeoutSeconds`, after which the server ends a watch. */
const LIFETIME_SECONDS = 900;
/**
 * The base value of `timeoutSeconds` for a watch without bookmarks. Such a watch gets no data while the Lease is
 * unchanged. The client detects a dead connection only when the server fails to end the watch on time. So this value is
 * shorter than `LIFETIME_SECONDS`.
 */
const NO_BOOKMARKS_LIFETIME_SECONDS = 300;
/**
 * HTTP errors that are not caused by the watch's query parameters (its {@link WatchMode}). They trigger no fallback to
 * another mode.
 */
const MODE_INDEPENDENT_STATUSES: readonly number[] = [401, 403, 404, 408, 410, 429, 502, 503, 504];

interface WatchMode {
  readonly query: Readonly<Record<string, string>>;
  /** Whether the watch starts with the current state. If not, read the Lease once the watch is open. */
  readonly sendsInitialState: boolean;
  /** Whether the server sends a bookmark about once a minute, even if the Lease does not change. */
  readonly hasBookmarks: boolean;
}

/**
 * The sets of query parameters with which a watch can be opened, in order of preference. Not every API server supports
 * every mode.
 */
const MODES: readonly [WatchMode, ...WatchMode[]] = [
  {
    query: {
      sendInitialEvents: 'true',
      resourceVersionMatch: 'NotOlderThan',
      allowWatchBookmarks: 'true',
    },
    sendsInitialState: true,
    hasBookmarks: true,
  },
  // Use resourceVersion 0, which the server never rejects as too old.
  {
    query: { resourceVersion: '0', allowWatchBookmarks: 'true' },
    sendsInitialState: false,
    hasBookmarks: true,
  },
  // Omit bookmarks. Some servers treat the combination of resourceVersion 0 and bookmarks as `sendInitialEvents=true`,
  // which they reject.
  { query: { resourceVersion: '0' }, sendsInitialState: false, hasBookmarks: false },
];

/**
 * How long to use a fallback watch mode before trying the preferred mode again. The server may have been upgraded, or
 * the error may have been transient.
 */
const FALLBACK_MS = 600_000;

/** Tracks which watch modes an API server has rejected recently. Shared by all watches of one `LeaseApi`. */
class WatchModes {
  static readonly #known = new WeakMap<LeaseApi, WatchModes>();
  #best = 0;
  #until = 0;

  static of(api: LeaseApi): WatchModes {
    const modes = WatchModes.#known.get(api) ?? new WatchModes();
    WatchModes.#known.set(api, modes);
    return modes;
  }

  best(now: number): WatchMode {
    if (now >= this.#until) this.#best = 0;
    return MODES[this.#best] ?? MODES[0];
  }

  /**
   * Records that the server has rejected this watch mode (a set of query parameters), so that watches use the next
   * mode. If the server rejects even the last mode, the parameters are not the cause. Watches then return to the first
   * mode.
   */
  refused(mode: WatchMode, now: number): void {
    const next = MODES.indexOf(mode) + 1;
    if (this.#best === 0) this.#until = now + FALLBACK_MS;
    this.#best = next === MODES.length ? 0 : Math.max(this.#best, next);
  }
}

function modeAfter(mode: WatchMode): WatchMode | undefined {
  return MODES[MODES.indexOf(mode) + 1];
}

/** A watch of one Lease that reconnects until `stop()` is called. */
export interface LeaseWatch {
  readonly stop: () => void;
  /** Reconnects, because an event could not be parsed. */
  readonly restart: (error: unknown) => void;
  /**
   * Pauses reading for `delay` ms, so that a waiter at the end of a long queue does not wake up for every event. Events
   * stay in the kernel's buffer. Keep the delay well below a second, because the API server closes watches that are
   * read too slowly.
   */
  readonly pause: (delay: number) => void;
}

/**
 * Watches one Lease by name, even across deletion and re-creation. The watch reconnects after a connection reset, a
 * timeout, a 410 or a long time without data. It then reports a new initial state. If several events arrive together,
 * only the last event is reported.
 *
 * @param labelSelector - if given, the watch reports a Lease that does not match as missing
 */
export function watchLease(
  api: LeaseApi,
  name: string,
  deps: { readonly clock: Clock; readonly random: Random },
  listener: WatchListener,
  labelSelector?: string,
): LeaseWatch {
  const { clock, random } = deps;
  const modes = WatchModes.of(api);
  const stopping = new AbortController();
  const { signal } = stopping;
  let stream: WatchStream | undefined;
  let connection: { readonly end: (ending: LeaseEnding) => void } | undefined;
  /**
   * The watch mode (query parameters) for the next connection. If undefined, the connection uses the first mode that
   * the server has not rejected.
   */
  let next: WatchMode | undefined;
  let resume: (() => void) | undefined;
  /** Whether the last connection hit the idle timeout, as happens behind a proxy that buffers the stream. */
  let wasSilent = false;

  const connect = async (): Promise<Ending> => {
    const mode = next ?? modes.best(clock.now());
    const { failure, mode: verdict } = await connectBy(mode);
    if (signal.aborted) return { failure };
    next = verdict && modeAfter(mode);
    if (verdict === 'refused') {
      modes.refused(mode, clock.now());
      if (next) return { failure, isAtOnce: true };
    }
    if (failure) listener.failed(failure);
    return { failure };
  };

  const connectBy = async (mode: WatchMode): Promise<LeaseEnding> => {
    listener.opening();
    const baseLifetime = mode.hasBookmarks ? LIFETIME_SECONDS : NO_BOOKMARKS_LIFETIME_SECONDS;
    const lifetime = Math.round(baseLifetime * (1 + random() / 3));
    const selector = labelSelector === undefined ? {} : { labelSelector };
    const query = { ...mode.query, ...selector, timeoutSeconds: String(lifetime) };
    const opened = await api.openWatch(name, query, OPEN_DEADLINE_MS, signal);
    if (opened.kind !== 'done') {
      return isModeIndependent(opened.status)
        ? { failure: opened }
        : { failure: opened, mode: 'refused' };
    }
    listener.opened();
    const endsAt = clock.now() + lifetime * 1_000 + WATCH_END_GRACE_MS;
    const idleTimeout = (): number => (mode.hasBookmarks ? IDLE_TIMEOUT_MS : endsAt - clock.now());
    if (mode.sendsInitialState) return follow(opened.body, idleTimeout, 'told');
    const read = await listener.read(signal);
    if (isConclusive(read)) return follow(opened.body, idleTimeout, read.kind);
    opened.body.close();
    return { failure: read };
  };

  /**
   * Reads the events of one watch connection until the connection ends.
   *
   * @param idleTimeout - returns how much longer the connection may stay idle, in milliseconds
   * @param initial - where the initial state comes from. `told`: the watch sends it. `done`: a GET has returned the
   *   Lease. `refused`: a GET has returned 404
   */
  const follow = async (
    body: WatchStream,
    idleTimeout: () => number,
    initial: 'told' | 'done' | 'refused',
  ): Promise<LeaseEnding> => {
    const reader = new WatchReader(name, initial === 'told');
    // If the initial GET returned 404, there is no resourceVersion to compare watch events with. The client then cannot
    // tell whether an event is older than that GET.
    let mayBeOld = initial === 'refused';
    if (mayBeOld && !wasSilent) listener.nothingToReport();
    // If the previous connection hit the idle timeout, a proxy may be buffering the stream. In that case, keep polling
    // the Lease until the new connection delivers an event or a bookmark.
    let isUnproven = mayBeOld && wasSilent;
    wasSilent = false;
    const doubtful = (): Pick<LeaseEnding, 'mode'> =>
      reader.awaitsInitialState ? { mode: 'doubtful' } : {};
    // After the initial GET has returned 404, a watch event may be older than that GET. Another GET must then verify
    // the event. This variable stores the latest event that is not verified yet. Only one verifying GET runs at a time,
    // because hundreds of events may arrive at once after a process pause.
    let unverified: WatchedState | undefined;
    const takeUnverified = (): WatchedState | undefined => {
      const state = unverified;
      unverified = undefined;
      return state;
    };
    let isVerifying = false;
    const verifyByRead = async (): Promise<void> => {
      if (isVerifying) return;
      isVerifying = true;
      for (let state = takeUnverified(); state; state = takeUnverified()) {
        const read = await listener.read(signal);
        if (connection !== current) return;
        if (!isConclusive(read)) {
          current.end({ failure: read });
          return;
        }
        if (read.kind !== 'done') continue;
        mayBeOld = false;
        listener.state(takeUnverified() ?? state);
      }
      isVerifying = false;
    };
    const current = readConnection<LeaseEnding>(
      body,
      clock,
      {
        idleTimeout,
        read: (bytes) => {
          const state = reader.read(bytes);
          if (isUnproven) listener.nothingToReport();
          isUnproven = false;
          if (state && mayBeOld && state.event) {
            unverified = state;
            void verifyByRead();
          } else if (state) {
            listener.state(state);
          }
          return undefined;
        },
        broken: (error) => {
          const isRefused =
            error instanceof WatchError && !reader.hasRead && !isModeIndependent(error.code);
          return { failure: failed(error), ...(isRefused ? { mode: 'refused' } : doubtful()) };
        },
        silent: () => {
          wasSilent = true;
          return { failure: undefined };
        },
        ended: (error) => ({ failure: error && failed(error), ...doubtful() }),
      },
      signal,
    );
    stream = body;
    connection = current;
    const ending = await current.ended;
    resume?.();
    stream = undefined;
    connection = undefined;
    return ending;
  };

  void inBackground(clock, () => keepConnected(deps, connect, signal));
  return {
    stop: () => {
      stopping.abort();
      resume?.();
    },
    restart: (error) => connection?.end({ failure: failed(error) }),
    pause: (delay) => {
      const paused = stream;
      if (!paused || resume || signal.aborted) return;
      paused.pause();
      const cancel = clock.schedule(delay, () => resume?.());
      resume = () => {
        resume = undefined;
        cancel();
        paused.resume();
      };
    },
  };
}

/** Whether an error with this HTTP status has a cause other than the watch's query parameters. */
function isModeIndependent(status: number | undefined): boolean {
  return status === undefined || status < 400 || MODE_INDEPENDENT_STATUSES.includes(status);
}

function isConclusive(read: LeaseOutcome): read is Done<Lease> | Refused {
  return read.kind === 'done' || isMissing(read);
}
