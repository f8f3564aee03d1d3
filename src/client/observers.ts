import type { LeaseholdEvent, Observer } from '../util/events.ts';

/**
 * An {@link Observer} that may return a promise. TypeScript lets applications pass an async function as an observer.
 */
type Hook = (event: LeaseholdEvent) => unknown;

/**
 * Combines several observers into one. Errors of an observer are caught, because they must not break a lock or crash
 * the process. Only the first error is reported.
 */
export function fanOut(
  observers: readonly Hook[],
  onFailure: (error: unknown, event: LeaseholdEvent) => void,
): Observer {
  const [only] = observers;
  if (!only) return () => undefined;
  let reported = false;
  const report = (error: unknown, event: LeaseholdEvent): void => {
    if (reported) return;
    reported = true;
    try {
      onFailure(error, event);
    } catch {
      // The error reporter itself has failed; ignore that.
    }
  };
  return (event) => {
    for (const observe of observers) {
      try {
        const result = observe(event);
        if (result !== undefined)
          Promise.resolve(result).catch((error: unknown) => report(error, event));
      } catch (error) {
        report(error, event);
      }
    }
  };
}
