import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic, type Fault } from './history.ts';
import { dueAfter, isHarmful } from './stalls.ts';
import { WANTED } from './wanted.ts';

/**
 * The maximum time by which stalls of the machine can extend a wait. Without a limit, a run would never end on a
 * machine that keeps stalling.
 */
const MAX_EXTENSION_MS = 20_000;
/** Only grants in this last part of a fault-free period count: a fault may take effect as late as a session expires. */
const WINDOW_MS = 3_000;
const POLL_MS = 100;

/**
 * Confirms that all locks work again after faults. The checker can detect a stuck lock only in a fault-free period that
 * outlasts the recovery limit. So a period lasts until every lock has been granted, or until that limit has passed.
 */
export class RecoveryWatch {
  /** The number of fault-free periods at whose end every contended lock was granted. */
  confirmed = 0;
  readonly #grantedAt = new Map<string, number>();
  readonly #stalls: readonly Fault[];
  readonly #limit: number;

  /** @param limit - the time allowed for recovery, in milliseconds */
  constructor(stalls: readonly Fault[], limit: number) {
    this.#stalls = stalls;
    this.#limit = limit;
  }

  granted(lock: string, at: number): void {
    this.#grantedAt.set(lock, Math.max(at, this.#grantedAt.get(lock) ?? at));
  }

  /** Waits for a fault-free period of `length` milliseconds, and then for the locks that have not recovered. */
  async calm(length: number): Promise<void> {
    const from = monotonic();
    const deadline = from + length + MAX_EXTENSION_MS;
    while (monotonic() < Math.min(this.#afterStalls(from) + length, deadline)) await sleep(POLL_MS);
    const since = Math.max(from, monotonic() - WINDOW_MS);
    while (this.state(since, monotonic()) === 'pending') await sleep(POLL_MS);
    if (this.state(since, monotonic()) === 'recovered') this.confirmed += 1;
  }

  /** Whether every contended lock was granted after `since`. The checker decides whether `overdue` is a violation. */
  state(since: number, now: number): 'recovered' | 'pending' | 'overdue' {
    if (WANTED.every(([{ name }]) => (this.#grantedAt.get(name) ?? 0) > since)) return 'recovered';
    const dueAt = dueAfter(this.#stalls, this.#afterStalls(since), this.#limit);
    return now > Math.min(dueAt, since + this.#limit + MAX_EXTENSION_MS) ? 'overdue' : 'pending';
  }

  /** A stall that could make a session expire starts the fault-free period again. */
  #afterStalls(from: number): number {
    return Math.max(from, ...this.#stalls.filter(isHarmful).map(({ until }) => until));
  }
}
