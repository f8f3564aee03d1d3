import type { Child } from '../harness/process/child.ts';

/** IPC messages between the demo and its child processes. */

/** The name of a simulated customer order. Each order is protected by a lock on the lock servers. */
export type Order = `order-${number}`;

/** Each resource is protected by the lock or election of the same name. */
export type ResourceName = 'account' | 'leader' | Order;

/**
 * A holder's request to a protected resource. A holder sends `open` first, right after acquiring the lock. `read` and
 * `write` form a read-modify-write. No other holder may access the resource between these two requests.
 */
export interface Operation {
  readonly type: 'operation';
  readonly id: number;
  readonly resource: ResourceName;
  readonly kind: 'open' | 'read' | 'write';
  /** The sender's fencing token, from its lock or its leadership. */
  readonly fence: bigint;
  /** Whether the sender considered its lock valid. Only the statistics use this field; the resource ignores it. */
  readonly valid: boolean;
  readonly value: number;
}

export interface OperationResult {
  readonly type: 'answer';
  readonly id: number;
  /** False if the resource has already seen a higher fencing token. */
  readonly accepted: boolean;
  readonly value: number;
}

/**
 * A progress report of a child process. `ready`: the process has loaded. `rest`: the worker has released the lock, and
 * pauses before joining the queue again. `order-lost`: the worker has lost the lock of an order.
 */
interface Progress {
  readonly type: 'ready' | 'rest' | 'order-lost';
}

export type FromWorker = Operation | Progress;
export type ToWorker = OperationResult | { readonly type: 'finish' };
export type WorkerProcess = Child<FromWorker, ToWorker>;

export interface WorkerSettings {
  readonly kubeconfig: string;
  readonly seed: number;
  readonly ttlSeconds: number;
}

/** Tells the cleanup process which processes to kill if the demo is killed. */
export interface ToCaretaker {
  readonly type: 'started' | 'ended';
  readonly pid: number;
}

/** The message from the cleanup process, with the path of the temporary directory. */
export interface FromCaretaker {
  readonly directory: string;
}
