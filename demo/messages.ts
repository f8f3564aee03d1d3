import type { Child } from '../harness/process/child.ts';

/** What the demo's processes tell each other, over the channel that Node opens to a child. */

/** Its lock is in the memory of lock servers. */
export type Order = `order-${number}`;

/** Each is protected by what is named like it: the lock `account`, the election `leader`, and locks of orders. */
export type ResourceName = 'account' | 'leader' | Order;

/**
 * What a holder asks of a protected resource. `open` begins its turn, and `read` and `write` are the
 * two halves of a change that others must not come in between of.
 */
export interface Operation {
  readonly type: 'operation';
  readonly id: number;
  readonly resource: ResourceName;
  readonly kind: 'open' | 'read' | 'write';
  /** The fencing token of the lock or term under which it is sent. */
  readonly fence: bigint;
  /** What the library said about the lock when this was sent: for the history, the resource ignores it. */
  readonly valid: boolean;
  readonly value: number;
}

export interface Answer {
  readonly type: 'answer';
  readonly id: number;
  /** False when a higher fencing token was there before. */
  readonly accepted: boolean;
  readonly value: number;
}

/**
 * A process has loaded its program; a worker has released the lock and pauses before it queues again; or it has lost the
 * lock of an order.
 */
interface Progress {
  readonly type: 'ready' | 'rest' | 'order-lost';
}

export type FromWorker = Operation | Progress;
export type ToWorker = Answer | { readonly type: 'finish' };
export type WorkerProcess = Child<FromWorker, ToWorker>;

export interface WorkerSettings {
  readonly kubeconfig: string;
  readonly seed: number;
  readonly ttlSeconds: number;
}

/** To the caretaker: which processes to end should the demo be killed. */
export interface ToCaretaker {
  readonly type: 'started' | 'ended';
  readonly pid: number;
}

/** From the caretaker: where the demo's files go. */
export interface FromCaretaker {
  readonly directory: string;
}
