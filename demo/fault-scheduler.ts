import { setTimeout as pause } from 'node:timers/promises';
import { rejectOnAbort } from '../src/util/abort.ts';
import type { SeededRandom } from '../harness/util/seeded-random.ts';
import type { Board } from './board.ts';
import type { ObservedOperation } from './history.ts';

/**
 * A point in a worker's loop at which a fault can be injected. The worker either sends a request to a resource, or
 * pauses after releasing the lock.
 */
export type WorkerStep =
  | { readonly worker: string; readonly kind: 'rest' }
  | Pick<ObservedOperation, 'worker' | 'resource' | 'kind' | 'accepted'>;

export interface FaultTarget {
  /** Sends SIGKILL. */
  kill(worker: string): void;
  /** False on Windows, which has no SIGSTOP. */
  readonly canFreeze: boolean;
  /** Sends SIGSTOP. */
  freeze(worker: string): void;
  /** Sends SIGCONT. */
  thaw(worker: string): void;
  leader(): string | undefined;
  /**
   * Kills the named lock server, or any running server if no name is given. Resolves when all locks on the lock servers
   * are available again.
   */
  killServer(name?: string): Promise<void>;
  /** Whether this worker was killed or frozen, and other workers have since taken over its lock and leadership. */
  isRecovered(worker: string): boolean;
  board(): Board;
}

type Fault = 'kill-holder' | 'freeze-holder' | 'kill-leader' | 'kill-server';

/** The demo first injects each kind of fault once, in this order. Later faults are picked at random. */
const INITIAL_FAULTS: readonly Fault[] = [
  'kill-holder',
  'freeze-holder',
  'kill-leader',
  'kill-server',
];
const FAULT_WEIGHTS: readonly (readonly [Fault, number])[] = [
  ['kill-holder', 2],
  ['freeze-holder', 2],
  ['kill-leader', 1],
  ['kill-server', 1],
];
/** A frozen holder is resumed after other workers have made this many writes. */
const MISSED_WRITES = 3;
/**
 * How long to wait until the resource rejects a resumed worker's stale write. The timeout is needed because the user
 * may kill the frozen worker, which then never writes.
 */
const REFUSED_WITHIN_MS = 5_000;

/**
 * Decides when to kill or freeze a worker. The scheduler reacts to the worker's progress instead of using timers, so
 * each fault occurs at the intended moment.
 */
export class FaultScheduler {
  readonly #target: FaultTarget;
  readonly #random: SeededRandom;
  readonly #gapMs: number;
  #onStep: ((step: WorkerStep) => void) | undefined;

  /** @param gapMs - the average pause between two faults */
  constructor(target: FaultTarget, random: SeededRandom, gapMs: number) {
    this.#target = target;
    this.#random = random;
    this.#gapMs = gapMs;
  }

  /**
   * Reports a worker's progress, and may inject a fault. Call this method before responding to the worker, so that a
   * frozen worker stops exactly at this step.
   */
  at(step: WorkerStep): void {
    this.#onStep?.(step);
  }

  /**
   * Injects one fault after another until the signal aborts.
   *
   * @param mayBegin - checked before each fault; returns false if the demo would end before the recovery
   */
  async run(signal: AbortSignal, mayBegin: () => boolean): Promise<void> {
    const isPossible = (fault: Fault): boolean =>
      fault !== 'freeze-holder' || this.#target.canFreeze;
    const faults = INITIAL_FAULTS.filter(isPossible);
    const weights = FAULT_WEIGHTS.filter(([fault]) => isPossible(fault));
    while (!signal.aborted) {
      await pause(this.#gapMs * this.#random.between(0.75, 1.25), undefined, { signal });
      if (!mayBegin()) continue;
      await this.#inject(faults.shift() ?? this.#random.weighted(weights), signal);
    }
  }

  async #inject(fault: Fault, signal: AbortSignal): Promise<void> {
    const target = this.#target;
    if (fault === 'kill-server') {
      await rejectOnAbort(target.killServer(), signal);
      return;
    }
    if (fault === 'kill-leader') {
      // Kill the leader only while it is not holding or waiting for the lock. The demo then shows one failure at a
      // time.
      const leader = await this.#next(signal, (step) => {
        if (step.kind !== 'rest' || step.worker !== target.leader()) return false;
        target.kill(step.worker);
        return true;
      });
      await this.#next(signal, () => target.isRecovered(leader));
      return;
    }
    const holder = await this.#next(signal, (step) => {
      if (!isBetweenReadAndWrite(step) || step.worker === target.leader()) return false;
      if (fault === 'kill-holder') target.kill(step.worker);
      else target.freeze(step.worker);
      return true;
    });
    await this.#next(signal, () => target.isRecovered(holder));
    if (fault === 'freeze-holder') await this.#thaw(holder, signal);
  }

  async #thaw(frozen: string, signal: AbortSignal): Promise<void> {
    for (let missed = 0; missed < MISSED_WRITES; missed += 1) {
      await this.#next(signal, (step) => isAccepted(step, 'write'));
    }
    const refused = this.#next(
      signal,
      (step) => step.worker === frozen && step.kind !== 'rest' && !step.accepted,
    );
    this.#target.thaw(frozen);
    await Promise.race([refused, pause(REFUSED_WITHIN_MS, undefined, { signal })]);
  }

  /** Waits for the next step that matches the predicate, and resolves with the name of that step's worker. */
  #next(signal: AbortSignal, predicate: (step: WorkerStep) => boolean): Promise<string> {
    const matched = new Promise<string>((resolve) => {
      this.#onStep = (step) => {
        if (!predicate(step)) return;
        this.#onStep = undefined;
        resolve(step.worker);
      };
    });
    return rejectOnAbort(matched, signal);
  }
}

/** The worst time for a fault: the holder has read the value and is about to write it. */
export function isBetweenReadAndWrite(step: WorkerStep): boolean {
  return isAccepted(step, 'read');
}

function isAccepted(step: WorkerStep, kind: 'read' | 'write'): boolean {
  return step.kind === kind && step.accepted && step.resource === 'account';
}
