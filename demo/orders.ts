import { performance } from 'node:perf_hooks';
import type { Order } from './messages.ts';

/** Each name hashes to a different partition, so that both servers own some of the locks. */
export const ORDERS: readonly Order[] = [
  'order-1',
  'order-2',
  'order-3',
  'order-4',
  'order-5',
  'order-6',
];
/**
 * After a server crash, an order counts as recovered when it has been locked this many times. One time is not enough,
 * because the first grant may date from before the crash.
 */
const TURNS_TO_RECOVER = 2;

export interface Recovery {
  readonly ms: number;
  /** How many order locks were lost during the recovery. */
  readonly lost: number;
}

/**
 * Counts how often the workers acquire and lose the locks of the simulated orders. These locks are on the lock servers.
 */
export class Orders {
  #turns = 0;
  #lost = 0;
  #onTurn: ((order: Order) => void) | undefined;

  get turns(): number {
    return this.#turns;
  }

  began(order: Order): void {
    this.#turns += 1;
    this.#onTurn?.(order);
  }

  lost(): void {
    this.#lost += 1;
  }

  /** Resolves when every order has been locked again since this call. */
  untilRecovered(): Promise<Recovery> {
    const from = performance.now();
    const lostBefore = this.#lost;
    const missing = new Map(ORDERS.map((order) => [order, TURNS_TO_RECOVER]));
    return new Promise((resolve) => {
      this.#onTurn = (order) => {
        const left = (missing.get(order) ?? 0) - 1;
        if (left > 0) missing.set(order, left);
        else missing.delete(order);
        if (missing.size > 0) return;
        this.#onTurn = undefined;
        resolve({ ms: performance.now() - from, lost: this.#lost - lostBefore });
      };
    });
  }
}
