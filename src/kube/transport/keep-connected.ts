import { isAborted } from '../../util/abort.ts';
import { pause, type Clock, type Random } from '../../util/clock.ts';
import type { Failure } from '../outcome.ts';
import type { WatchStream } from '../informer/watch-stream.ts';
import { ExponentialBackoff } from '../../util/backoff.ts';

export const OPEN_DEADLINE_MS = 10_000;
/**
 * Grace period after a watch's `timeoutSeconds`. If the server has not ended the watch by then, the connection is
 * considered dead.
 */
export const WATCH_END_GRACE_MS = 10_000;
const BACKOFF = { initialMs: 20, maxMs: 5_000 };

export interface Ending {
  /** Undefined if the connection ended normally. */
  readonly failure: Failure | undefined;
  /** Whether to reconnect without backoff, in order to retry the watch with different query parameters. */
  readonly isAtOnce?: boolean;
  readonly resetsBackoff?: boolean;
}

/**
 * Keeps a watch connected until `signal` aborts. The backoff grows even if connections end normally, because a server
 * may end every watch immediately. A connection that lasts for 5 seconds resets the backoff.
 *
 * @param connect - opens one connection, and resolves when it has ended
 * @param maxForbiddenBackoff - the maximum backoff after a 403, in milliseconds
 */
export async function keepConnected(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  connect: () => Promise<Ending>,
  signal: AbortSignal,
  maxForbiddenBackoff = BACKOFF.maxMs,
): Promise<void> {
  const backoff = new ExponentialBackoff(BACKOFF, random);
  while (!isAborted(signal)) {
    const startedAt = clock.now();
    const { failure, isAtOnce = false, resetsBackoff = false } = await connect();
    if (isAtOnce) continue;
    if (resetsBackoff || clock.now() - startedAt > BACKOFF.maxMs) backoff.reset();
    const isForbidden = failure?.kind === 'refused' && failure.status === 403;
    const delay = backoff.next(isForbidden ? maxForbiddenBackoff : BACKOFF.maxMs);
    await pause(clock, failure?.retryAfter ?? delay, signal);
  }
}

export interface ConnectionReader<End> {
  /** Returns how much longer the connection may stay idle, in milliseconds. */
  idleTimeout(): number;
  /**
   * Handles received bytes. Returns a result to end the connection, or undefined to continue. If it throws, `broken()`
   * is called.
   */
  read(bytes: Buffer): End | undefined;
  broken(error: unknown): End;
  silent(): End;
  /** Called when the stream has ended; `error` is undefined for a normal end. */
  ended(error: Error | undefined): End;
}

/** Feeds a watch stream to `reader` until the stream ends, `signal` aborts, or the returned `end()` is called. */
export function readConnection<End>(
  stream: WatchStream,
  clock: Clock,
  reader: ConnectionReader<End>,
  signal: AbortSignal,
): { readonly ended: Promise<End>; readonly end: (ending: End) => void } {
  const { promise: ended, resolve } = Promise.withResolvers<End>();
  let isOver = false;
  let cancelIdleTimer = (): void => undefined;
  const end = (ending: End): void => {
    if (isOver) return;
    isOver = true;
    cancelIdleTimer();
    signal.removeEventListener('abort', stop);
    stream.close();
    resolve(ending);
  };
  const stop = (): void => end(reader.ended(new Error('stopped')));
  const resetIdleTimer = (): void => {
    cancelIdleTimer();
    cancelIdleTimer = clock.schedule(reader.idleTimeout(), () => end(reader.silent()));
  };
  signal.addEventListener('abort', stop, { once: true });
  resetIdleTimer();
  if (signal.aborted) stop();
  stream.read(
    (bytes) => {
      if (isOver) return;
      resetIdleTimer();
      try {
        const ending = reader.read(bytes);
        if (ending !== undefined) end(ending);
      } catch (error) {
        end(reader.broken(error));
      }
    },
    (error) => {
      if (!isOver) end(reader.ended(error));
    },
  );
  return { ended, end };
}
