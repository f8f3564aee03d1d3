import { setTimeout as pause } from 'node:timers/promises';
import { untilOver } from '../src/util/abort.ts';
import type { SeededRandom } from '../harness/util/seeded-random.ts';
import type { Board } from './board.ts';
import type { Seen } from './history.ts';

/** A step of a worker, at which a fault can be injected. */
export type Moment =
  | { readonly worker: string; readonly kind: 'rest' }
  | Pick<Seen, 'worker' | 'resource' | 'kind' | 'accepted'>;

export interface Stage {
  /** Sends SIGKILL. */
  kill(worker: string): void;
  /** Sends SIGSTOP. */
  freeze(worker: string): void;
  /** Sends SIGCONT. */
  thaw(worker: string): void;
  leader(): string | undefined;
  /** Sends SIGKILL to the named lock server, or to any. Resolves when all orders can be locked again. */
  killServer(name?: string): Promise<void>;
  /** Whether this worker was killed or frozen, and others have taken over everything that it held. */
  isRecovered(worker: string): boolean;
  board(): Board;
}

type Act = 'kill-holder' | 'freeze-holder' | 'kill-leader' | 'kill-server';

/** Each fault runs once, in the order that is easiest to follow. Later faults are chosen by the seed. */
const FIRST: readonly Act[] = ['kill-holder', 'freeze-holder', 'kill-leader', 'kill-server'];
const LATER: readonly (readonly [Act, number])[] = [
  ['kill-holder', 2],
  ['freeze-holder', 2],
  ['kill-leader', 1],
  ['kill-server', 1],
];
/** How many writes by other workers happen before a frozen holder is resumed. */
const MISSED_WRITES = 3;
/** Limits the wait for the rejected write, which never comes if the user has killed the frozen worker. */
const REFUSED_WITHIN_MS = 5_000;

/**
 * Decides when to kill or freeze a worker. Faults are triggered by a worker's steps, not by timers, so they never miss.
 */
export class Story {
  readonly #stage: Stage;
  readonly #random: SeededRandom;
  readonly #gapMs: number;
  #strike: ((moment: Moment) => void) | undefined;

  /** @param gapMs - the average pause between two faults */
  constructor(stage: Stage, random: SeededRandom, gapMs: number) {
    this.#stage = stage;
    this.#random = random;
    this.#gapMs = gapMs;
  }

  /** Call this before responding to the worker, so that a worker frozen now cannot make further progress. */
  at(moment: Moment): void {
    this.#strike?.(moment);
  }

  /** @param mayBegin - checked before each fault, so that the demo's end does not cut off the last one */
  async tell(signal: AbortSignal, mayBegin: () => boolean): Promise<void> {
    const acts = [...FIRST];
    while (!signal.aborted) {
      await pause(this.#gapMs * this.#random.between(0.75, 1.25), undefined, { signal });
      if (!mayBegin()) continue;
      await this.#play(acts.shift() ?? this.#random.weighted(LATER), signal);
    }
  }

  async #play(act: Act, signal: AbortSignal): Promise<void> {
    const stage = this.#stage;
    if (act === 'kill-server') {
      await untilOver(stage.killServer(), signal);
      return;
    }
    if (act === 'kill-leader') {
      // Kill the leader only while it neither holds nor waits for the lock, to show one failure at a time.
      const leader = await this.#next(signal, (moment) => {
        if (moment.kind !== 'rest' || moment.worker !== stage.leader()) return false;
        stage.kill(moment.worker);
        return true;
      });
      await this.#next(signal, () => stage.isRecovered(leader));
      return;
    }
    const holder = await this.#next(signal, (moment) => {
      if (!isBetweenReadAndWrite(moment) || moment.worker === stage.leader()) return false;
      if (act === 'kill-holder') stage.kill(moment.worker);
      else stage.freeze(moment.worker);
      return true;
    });
    await this.#next(signal, () => stage.isRecovered(holder));
    if (act === 'freeze-holder') await this.#thaw(holder, signal);
  }

  async #thaw(frozen: string, signal: AbortSignal): Promise<void> {
    for (let missed = 0; missed < MISSED_WRITES; missed += 1) {
      await this.#next(signal, (moment) => isAccepted(moment, 'write'));
    }
    const refused = this.#next(
      signal,
      (moment) => moment.worker === frozen && moment.kind !== 'rest' && !moment.accepted,
    );
    this.#stage.thaw(frozen);
    await Promise.race([refused, pause(REFUSED_WITHIN_MS, undefined, { signal })]);
  }

  /** Waits for the next step that matches the predicate, and resolves with its worker. */
  #next(signal: AbortSignal, strike: (moment: Moment) => boolean): Promise<string> {
    const struck = new Promise<string>((resolve) => {
      this.#strike = (moment) => {
        if (!strike(moment)) return;
        this.#strike = undefined;
        resolve(moment.worker);
      };
    });
    return untilOver(struck, signal);
  }
}

/** The worst time for a fault: the holder has read the value and is about to write it. */
export function isBetweenReadAndWrite(moment: Moment): boolean {
  return isAccepted(moment, 'read');
}

function isAccepted(moment: Moment, kind: 'read' | 'write'): boolean {
  return moment.kind === kind && moment.accepted && moment.resource === 'account';
}
