import type { Clock } from '../../util/clock.ts';
import type { Done } from '../outcome.ts';
import type { LeaseView } from './lease-view.ts';

/** A watch event often arrives before its response, so only a response that is this late counts as lost. */
const OVERDUE_MS = 1_000;

/**
 * Waits for the response to a request, unless the Lease shows the outcome first. A lost response would otherwise idle
 * the lock for the request's timeout, which grows with the TTL. The request stays open, because it may only be slow.
 *
 * @param observed - returns the outcome, if the cached Lease shows it
 */
export function unlessObserved<T>(
  view: LeaseView,
  clock: Clock,
  response: Promise<T>,
  observed: () => T | undefined,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const check = (): void => {
    const outcome = observed();
    if (outcome !== undefined) resolve(outcome);
  };
  let stop = clock.schedule(OVERDUE_MS, () => {
    const reading = new AbortController();
    const unsubscribe = view.subscribe(check);
    stop = () => {
      unsubscribe();
      reading.abort();
    };
    if (!view.watching) void view.read({ queueSignal: reading.signal });
    check();
  });
  response.then(resolve, reject);
  return promise.finally(() => stop());
}

/** The outcome of a write whose effect was observed. */
export function observedAs<T>(body: T): Done<T> {
  return { kind: 'done', body, serverTime: undefined };
}
