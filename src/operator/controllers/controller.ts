/**
 * A control loop of the operator. The manager runs every controller while this replica is the leader.
 *
 * A typical controller subscribes to stores of the cache in `run()`, adds a key to its `WorkQueue` for each relevant
 * change, and lets the queue call `reconcile()`. `LockController` is a short example.
 *
 * @typeParam Request - identifies what to reconcile, such as a namespace or a lock
 */
export interface Controller<Request = never> {
  /**
   * Calls `reconcile` for relevant changes, or periodically, until the signal aborts. Then resolves when the remaining
   * work has ended; only `LockController` does not wait for its writes. The cache is synced before this is called,
   * unless the signal has already aborted.
   */
  run(signal: AbortSignal): Promise<void>;

  /**
   * Compares the current state with the desired state, and acts on the difference. It must be safe to repeat: after a
   * failover, two replicas may reconcile the same request. It reports errors instead of rejecting.
   */
  reconcile(request: Request, signal: AbortSignal): Promise<unknown>;
}
