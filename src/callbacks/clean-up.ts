import { firstAbort } from '../util/abort.ts';
import { addSharedListener, removeSharedListener } from '../util/abort-listeners.ts';
import type { Clock } from '../util/clock.ts';
import { soon } from '../util/soon.ts';
import { CallbackScope } from './callback-scope.ts';

/** How long one clean-up may delay a callback that has to stop, but still has its hold. After a loss, it gets no time. */
const STEP_DOWN_MS = 250;

/**
 * Waits for a clean-up of leasehold itself, such as a release, which can take as long as an outage. That wait must not
 * make an enclosing callback look stuck. So if such a callback has to stop, the clean-up is deferred, and the result is
 * undefined.
 *
 * @param own - the scope whose hold the clean-up ends. Its callback has asked for that, and gets the result.
 */
export function awaitCleanUp<T>(
  clock: Clock,
  cleanUp: Promise<T>,
  own?: CallbackScope,
): Promise<T | undefined> {
  const scopes = CallbackScope.enclosing().filter((scope) => scope !== own);
  if (scopes.length === 0) return cleanUp;
  return new Promise((resolve, reject) => {
    const defer = (): void => void deferCleanUp(cleanUp, scopes).then(() => resolve(undefined));
    void cleanUp.then(resolve, reject).finally(onEnclosingStop(clock, defer, scopes));
  });
}

/** Waits for a clean-up, but for at most `limitMs`. The clean-up then continues. */
export function waitAtMost(clock: Clock, cleanUp: Promise<void>, limitMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    let cancelTimer: (() => void) | undefined;
    const end = (): void => {
      isOver = true;
      cancelTimer?.();
    };
    cleanUp.then(resolve, reject);
    cleanUp.then(end, end);
    // A handover inside the process is already over, and a timer would add a fifth to its cost.
    soon(() => {
      if (!isOver) cancelTimer = clock.schedule(limitMs, resolve);
    });
  });
}

/** Leaves the wait for a clean-up to the outermost call. Waits only outside of callbacks. Never rejects. */
async function deferCleanUp(
  cleanUp: Promise<unknown>,
  scopes = CallbackScope.enclosing(),
): Promise<void> {
  const ended = cleanUp.catch(() => undefined);
  const outermost = scopes.find(({ isRunning }) => isRunning);
  if (outermost) outermost.addCleanUp(ended);
  else await ended;
}

/** Calls `listener` when an enclosing callback can no longer wait for leasehold. Returns a function that cancels that. */
export function onEnclosingStop(
  clock: Clock,
  listener: () => void,
  scopes = CallbackScope.enclosing(),
): () => void {
  let cancel: (() => void) | undefined;
  const onAbort = (): void => {
    const delayMs = scopes.every(({ hasHold }) => hasHold) ? STEP_DOWN_MS : 0;
    cancel ??= clock.schedule(delayMs, listener);
  };
  for (const { signal } of scopes) addSharedListener(signal, onAbort);
  if (scopes.some(({ signal }) => signal.aborted)) onAbort();
  return () => {
    cancel?.();
    for (const { signal } of scopes) removeSharedListener(signal, onAbort);
  };
}

/** Lets one `run()` of an election, a job or shards wait for the clean-ups that its many callbacks have deferred. */
export class DeferredCleanUps {
  readonly #clock: Clock;
  /** The scopes whose callbacks or deferred clean-ups have not ended. */
  readonly #scopes = new Set<CallbackScope>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it when the callback of `scope` has started. */
  add(scope: CallbackScope): void {
    this.#scopes.add(scope);
    void scope
      .ended()
      .then(() => scope.cleanUps)
      .then(() => this.#scopes.delete(scope));
  }

  /**
   * Settles like `running`, after the clean-ups that the callbacks have deferred.
   *
   * @param last - aborts when no further callback will start. Once all have ended, the rest of `running` is a clean-up.
   * @param isDelayed - whether that rest includes a crash delay, which no callback awaits
   */
  async settle<T>(
    running: Promise<T>,
    last?: AbortSignal,
    isDelayed = (): boolean => false,
  ): Promise<T | undefined> {
    const cleanUp = async (signal: AbortSignal): Promise<T | undefined> => {
      await firstAbort(signal);
      await Promise.all(Array.from(this.#scopes, (scope) => scope.ended()));
      if (!isDelayed()) return awaitCleanUp(this.#clock, running);
      await deferCleanUp(running);
      return undefined;
    };
    try {
      const isNested = CallbackScope.enclosing().length > 0;
      return await (last && isNested ? Promise.race([running, cleanUp(last)]) : running);
    } finally {
      const cleanUps = [...this.#scopes].flatMap(({ cleanUps }) => cleanUps ?? []);
      if (cleanUps.length > 0) await deferCleanUp(Promise.all(cleanUps));
    }
  }
}
