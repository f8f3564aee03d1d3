import { setTimeout as pause } from 'node:timers/promises';
import { untilOver } from '../src/util/abort.ts';
import type { SeededRandom } from '../harness/util/seeded-random.ts';
import type { Board } from './board.ts';
import type { Seen } from './history.ts';

/** Something that a worker does, at which the story may strike. */
export type Moment =
  | { readonly worker: string; readonly kind: 'rest' }
  | Pick<Seen, 'worker' | 'resource' | 'kind' | 'accepted'>;

export interface Stage {
  /** By SIGKILL. */
  kill(worker: string): void;
  /** By SIGSTOP. */
  freeze(worker: string): void;
  /** By SIGCONT. */
  thaw(worker: string): void;
  leader(): string | undefined;
  /** This lock server or else any, by SIGKILL. Resolves when all orders can be locked again. */
  killServer(name?: string): Promise<void>;
  /** Whether this worker was stopped, and others have what it had, if it had anything. */
  isRecovered(worker: string): boolean;
  board(): Board;
}

type Act = 'kill-holder' | 'freeze-holder' | 'kill-leader' | 'kill-server';

/** Each once, in the order in which they are best understood; then as the seed says. */
const FIRST: readonly Act[] = ['kill-holder', 'freeze-holder', 'kill-leader', 'kill-server'];
const LATER: readonly (readonly [Act, number])[] = [
  ['kill-holder', 2],
  ['freeze-holder', 2],
  ['kill-leader', 1],
  ['kill-server', 1],
];
/** So many writes of others a frozen holder misses. */
const MISSED_WRITES = 3;
/** It would wait for ever for one that somebody else has killed. */
const REFUSED_WITHIN_MS = 5_000;

/** Decides when a worker is killed or frozen. It strikes at moments, not at times, so that it never misses. */
export class Story {
  readonly #stage: Stage;
  readonly #random: SeededRandom;
  readonly #gapMs: number;
  #strike: ((moment: Moment) => void) | undefined;

  /** @param gapMs - the quiet between two acts, on average */
  constructor(stage: Stage, random: SeededRandom, gapMs: number) {
    this.#stage = stage;
    this.#random = random;
    this.#gapMs = gapMs;
  }

  /** To be called before the worker is answered: whoever is frozen now does not get further. */
  at(moment: Moment): void {
    this.#strike?.(moment);
  }

  /** @param mayBegin - asked before each act, as the last one should not be cut off */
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
      // Not while it holds the lock or waits for it: one thing at a time.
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

  /** Resolves with the worker at whose moment `strike` said that it was the one. */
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

/** Where a holder is most vulnerable: it has read what it is about to write. */
export function isBetweenReadAndWrite(moment: Moment): boolean {
  return isAccepted(moment, 'read');
}

function isAccepted(moment: Moment, kind: 'read' | 'write'): boolean {
  return moment.kind === kind && moment.accepted && moment.resource === 'account';
}
