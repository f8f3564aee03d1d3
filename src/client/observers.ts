import type { LeaseholdEvent, Observer } from '../util/events.ts';

/** TypeScript also accepts an asynchronous function as {@link Observer}. */
type Hook = (event: LeaseholdEvent) => unknown;

/** Combines observers. The first failure is reported. It must not break a lock or end the process. */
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
      // The function that reports errors has failed itself.
    }
  };
  return (event) => {
    for (const observe of observers) {
      try {
        const told = observe(event);
        if (told !== undefined)
          Promise.resolve(told).catch((error: unknown) => report(error, event));
      } catch (error) {
        report(error, event);
      }
    }
  };
}
