import { isLeaseholdError, type AcquireOptions, type Lock } from '../../index.ts';
import { firstAbort, isAborted, linked, UNWANTED } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { enclosingCalls, enclosingLoss, runWithHold, type DecoratedCall } from './current-hold.ts';

/** A signal aborts only once, so a loss during a step-down shows only in `valid`. Work has at least 1 s after a loss. */
const POLL_MS = 100;

/**
 * Runs a `@Locked` method. Its wait ends if an enclosing call loses its hold, because the method could not start anyway,
 * and the enclosing work would count as stuck. A step-down lets the wait and the method finish.
 */
export async function runLocked<T>(
  lock: Lock,
  clock: Clock,
  options: AcquireOptions,
  method: () => Promise<T>,
): Promise<T> {
  const outer = enclosingCalls();
  if (outer.length === 0) return lock.run((held) => runWithHold(held, outer, method), options);
  const [lost, granted] = [new AbortController(), new AbortController()];
  const { signal, unlink } = linked([options.signal, lost.signal]);
  void untilLoss(lock.name, outer, clock, granted.signal).then((loss) => loss && lost.abort(loss));
  try {
    return await lock.run(
      (held) => {
        granted.abort(UNWANTED);
        return runWithHold(held, outer, method);
      },
      { ...options, signal },
    );
  } catch (error) {
    const isLoss = isLeaseholdError(error, 'ABORTED') && error.cause === lost.signal.reason;
    throw isLoss && lost.signal.aborted ? error.cause : error;
  } finally {
    granted.abort(UNWANTED);
    unlink();
  }
}

/** Resolves with undefined if `done` aborts first. */
async function untilLoss(
  name: string,
  outer: readonly DecoratedCall[],
  clock: Clock,
  done: AbortSignal,
): Promise<Error | undefined> {
  const { signal, unlink } = linked([done, ...outer.map(({ scope }) => scope.signal)]);
  await firstAbort(signal).finally(unlink);
  while (!isAborted(done) && outer.some(({ scope }) => scope.isRunning)) {
    const loss = enclosingLoss(name, outer);
    if (loss) return loss;
    await pause(clock, POLL_MS, done);
  }
  return undefined;
}
