import type { Child } from '../harness/process/child.ts';

/** IPC messages between the demo and its child processes. */

/** An order, which is protected by a lock on the lock servers. */
export type Order = `order-${number}`;

/** Each resource is protected by the lock or election of the same name. */
export type ResourceName = 'account' | 'leader' | Order;

/**
 * A holder's request to a protected resource. `open` starts its turn. `read` and `write` form a read-modify-write,
 * which no other holder may interleave with.
 */
export interface Operation {
  readonly type: 'operation';
  readonly id: number;
  readonly resource: ResourceName;
  readonly kind: 'open' | 'read' | 'write';
  /** The fencing token of the lock or term under which it is sent. */
  readonly fence: bigint;
  /** Whether the lock was valid when this was sent. Only the history uses it; the resource ignores it. */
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
 * `ready`: the process has loaded. `rest`: the worker has released the lock and pauses before it queues again.
 * `order-lost`: the worker has lost the lock of an order.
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

/** Tells the caretaker which processes to kill if the demo is killed. */
export interface ToCaretaker {
  readonly type: 'started' | 'ended';
  readonly pid: number;
}

/** The caretaker's report of the temporary directory that it created. */
export interface FromCaretaker {
  readonly directory: string;
}
