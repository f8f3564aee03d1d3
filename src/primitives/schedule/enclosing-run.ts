import type { Clock } from '../../util/clock.ts';
import { CallbackScope } from '../../callbacks/callback-scope.ts';

/** Work that does not await its call has this long after `atMost` to return, and the call then continues. */
const STOP_MS = 400;

interface LocalRun {
  readonly id: string;
  /** When the run reaches `atMost`, on the monotonic clock. */
  readonly until: number;
}

const runsByScope = new WeakMap<CallbackScope, LocalRun>();

export function registerRun(scope: CallbackScope, run: LocalRun): void {
  runsByScope.set(scope, run);
}

/**
 * Detects a call that waits for the end of the run whose work has made it. Such a call is right unless the work awaits
 * it, and that shows only when the work does not return at `atMost`. Create it in the caller's async context.
 */
export class SelfWaitDetector {
  readonly #clock: Clock;
  readonly #scopes = CallbackScope.enclosing();
  readonly #stuck = new AbortController();
  #cancel: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Aborts when the call and the work wait for each other. */
  get signal(): AbortSignal {
    return this.#stuck.signal;
  }

  /** Call it when the call begins to wait for a run. */
  onWait(id: string): void {
    for (const scope of this.#scopes) {
      const run = runsByScope.get(scope);
      if (run?.id !== id) continue;
      const delay = Math.max(0, run.until - this.#clock.now()) + STOP_MS;
      this.#cancel = this.#clock.schedule(delay, () => {
        if (scope.isRunning) this.#stuck.abort();
      });
    }
  }

  stop(): void {
    this.#cancel?.();
  }
}
