import type { Mode } from '../../protocol/mode.ts';

/** One hold or wait of a client. */
export interface Entry {
  readonly client: string;
  readonly id: number;
  readonly lock: KeptLock;
  mode: Mode;
  readonly weight: number;
  /** How many permits there are, as the client states it. */
  readonly of: number;
  /** The metadata, as JSON. */
  readonly data: string | null;
  readonly isTry: boolean;
  /** The token of a holder, the ticket of a waiter. */
  epoch: number;
  counter: number;
  holds: boolean;
  /** Since when it waits or holds, by the server's wall clock, for people. */
  since: number;
  /** Why somebody has asked this holder for the lock. */
  asked: string | null;
}

export interface KeptLock {
  readonly name: string;
  readonly holders: Entry[];
  /** In the order of tickets. */
  readonly queue: Entry[];
}

/** Whether a hold of this kind fits beside the holders of the lock. */
export function mayHold(
  { holders }: Pick<KeptLock, 'holders'>,
  mode: Mode,
  weight: number,
  of: number,
): boolean {
  const [first] = holders;
  if (!first) return true;
  if (mode === 'exclusive' || first.mode !== mode || first.of !== of) return false;
  if (mode === 'shared') return true;
  return holders.reduce((sum, other) => sum + other.weight, weight) <= of;
}

export function contradict(other: Entry, mode: Mode, of: number): boolean {
  if (mode !== 'permit' && other.mode !== 'permit') return false;
  return other.mode !== mode || other.of !== of;
}

export function disagreement(other: Entry, mode: Mode, of: number): string {
  const words = (as: Mode, permits: number): string =>
    as === 'permit' ? `a semaphore with ${String(permits)} permits` : 'a lock';
  return `another program uses ${other.lock.name} as ${words(other.mode, other.of)}, and this one as ${words(mode, of)}`;
}

export function isBefore(
  a: { readonly epoch: number; readonly counter: number },
  b: { readonly epoch: number; readonly counter: number },
): boolean {
  return a.epoch === b.epoch ? a.counter < b.counter : a.epoch < b.epoch;
}
