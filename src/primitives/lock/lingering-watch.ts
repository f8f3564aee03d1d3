import type { LockTarget } from './context.ts';
import { checkBlockers } from './wait-monitor.ts';

/**
 * How long the watch on a lock's Lease stays open after this process last used the lock. With an open watch, the next
 * caller knows without a request whether the lock is held.
 */
const WATCH_LINGERS_MS = 5_000;

interface LockUser {
  isInUse(): boolean;
  onWatchStopped(): void;
}

/** Stops the watch on a lock's Lease when this process has not used the lock for a while. */
export class LingeringWatch {
  readonly #target: LockTarget;
  readonly #user: LockUser;
  #hasGivenUp = false;
  #cancel: (() => void) | undefined;

  constructor(target: LockTarget, user: LockUser) {
    this.#target = target;
    this.#user = user;
  }

  onAcquisitionEnded(isGranted: boolean): void {
    this.#hasGivenUp = !isGranted;
  }

  start(): void {
    const { context, view } = this.#target;
    this.cancel();
    const isUseful = this.#isUseful();
    if (!isUseful) view.stopWatch();
    this.#cancel = context.deps.clock.schedule(isUseful ? WATCH_LINGERS_MS : 0, () => {
      if (this.#user.isInUse()) return;
      if (this.#hasGivenUp) checkBlockers(this.#target);
      view.stopWatch();
      this.#user.onWatchStopped();
    });
  }

  cancel(): void {
    this.#cancel?.();
  }

  /**
   * Whether the next caller could use the cached Lease or its watch. If not, lingering would cost a process with a lock
   * per request a timer, and perhaps a watch, for each call that has ended.
   */
  #isUseful(): boolean {
    const { context, view } = this.#target;
    if (view.state()?.lease) return true;
    if (!view.watching) return false;
    return view.known ? !this.#hasGivenUp : !context.api.outage();
  }
}
