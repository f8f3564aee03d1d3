import type { LeaseholdError } from '../../util/errors.ts';
import { StopMonitor } from '../../callbacks/stop-monitor.ts';
import { registerHold } from '../../callbacks/task-tracker.ts';
import { CallbackScope } from '../../callbacks/callback-scope.ts';
import type { Hold } from './hold.ts';
import type { NestedHold } from './nested-hold.ts';

/** The work that relies on one hold: the callback of `run()`, and the reentrant calls inside it. */
export class HoldCallbacks {
  readonly scope: CallbackScope = new CallbackScope(this);
  /** Created only when running work has to stop. A shard sets its own, so that reports name the shard. */
  stopMonitor: StopMonitor | undefined;
  #hold: Hold;
  #isDowngraded = false;
  #loss: LeaseholdError | undefined;
  #nested: Set<NestedHold> | undefined;
  #nestedRuns = 0;
  #end: PromiseWithResolvers<void> | undefined;
  #leaveTask: (() => void) | undefined;

  constructor(hold: Hold) {
    this.#hold = hold;
  }

  /** A downgrade replaces the write hold by a read hold. */
  get hold(): Hold {
    return this.#hold;
  }

  get valid(): boolean {
    return this.hold.isHeld;
  }

  get loss(): LeaseholdError | undefined {
    return this.#loss;
  }

  get hasNestedRuns(): boolean {
    return this.#nestedRuns > 0;
  }

  /** Always false for a lock from `acquire()`. */
  get isRunning(): boolean {
    return this.scope.isRunning || this.hasNestedRuns;
  }

  /** Always false for a lock from `acquire()`, because the application may keep working after it releases that lock. */
  get isOver(): boolean {
    // The same applies to a read lock that the callback may have passed on to its caller.
    if (this.#isDowngraded && !this.scope.hasThrown) return false;
    return this.scope.hasStarted && !this.isRunning;
  }

  /** Called right before the callback of `run()` starts. */
  onStart(): void {
    this.#leaveTask = registerHold();
  }

  /** Called after each callback, nested or not. */
  onEnd(): void {
    if (this.isRunning) return;
    this.stopMonitor?.onWorkEnded();
    this.#end?.resolve();
  }

  onInterrupted(): void {
    this.#hold.onInterrupted();
  }

  onDowngraded(reading: Hold): void {
    this.#hold = reading;
    this.#isDowngraded = true;
  }

  addNested(nested: NestedHold): void {
    (this.#nested ??= new Set()).add(nested);
    if (nested.blocksRelease) this.#nestedRuns += 1;
  }

  removeNested(nested: NestedHold): void {
    nested.scope.seal();
    if (!this.#nested?.delete(nested) || !nested.blocksRelease) return;
    this.#nestedRuns -= 1;
    this.onEnd();
  }

  /** Ends the reentrant calls that are still open, before the hold ends under them. */
  endNested(): void {
    for (const nested of this.#nested ?? []) {
      nested.lose();
      this.removeNested(nested);
    }
  }

  /** Aborts all signals while the lock stays held, and resolves when all callbacks have ended. */
  async stop(reason: LeaseholdError): Promise<void> {
    if (this.isRunning) this.#monitor().onStopRequested();
    for (const { scope } of this.#nested ?? []) scope.abort(reason);
    this.scope.abort(reason);
    if (this.isRunning) await (this.#end ??= Promise.withResolvers()).promise;
  }

  /** @param takeoverAt - the earliest time at which another process may get the lock */
  lose(loss: LeaseholdError, takeoverAt: number): void {
    this.#loss = loss;
    if (this.isRunning) this.#monitor().onLost(takeoverAt);
    for (const nested of this.#nested ?? []) nested.lose(loss);
    this.scope.abort(loss);
    this.#leaveTask?.();
  }

  #monitor(): StopMonitor {
    const { entry, name } = this.hold;
    return (this.stopMonitor ??= new StopMonitor(entry.deps, { kind: 'lock', name }, this));
  }
}
