import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic } from '../harness/util/statistics.ts';
import { serve } from '../harness/process/worker.ts';

/** What a process takes and gives back; of a counter, what it adds. */
export interface Primitive {
  acquire(): Promise<unknown>;
  release?(): Promise<unknown>;
}

/** On the clock that all processes of this machine share. */
export type Span = readonly [start: number, end: number];

/** A process of leasehold or of a peer that does what it is told, and says how long it took. */
export interface Player {
  call(action: keyof Primitive, what: What): Promise<Span>;
  /** Wants it without pause from `from` until `until`, and returns how many turns of 5 ms it had. */
  call(action: 'contend', what: Contest): Promise<number>;
  stop(): Promise<void>;
}

/** A primitive by its name, and how often, one after the other. */
export type What = readonly [primitive: string, times: number];

export type Contest = readonly [primitive: string, from: number, until: number];

export const turnMilliseconds = 5;

/** In the worker: makes a {@link Player} of it. */
export function play(
  primitives: Readonly<Record<string, Primitive>>,
  stop: () => Promise<void>,
): void {
  const find = (name: string): Primitive => {
    const primitive = primitives[name];
    if (!primitive) throw new Error(`no ${name} here`);
    return primitive;
  };
  const act =
    (action: keyof Primitive) =>
    async ([name, times]: What) => {
      const primitive = find(name);
      const start = monotonic();
      for (let done = 0; done < times; done += 1) await primitive[action]?.();
      return [start, monotonic()] satisfies Span;
    };
  const contend = async ([name, from, until]: Contest): Promise<number> => {
    const primitive = find(name);
    let turns = 0;
    for (let now = monotonic(); now < until; now = monotonic()) {
      await primitive.acquire();
      const begun = monotonic();
      if (begun >= from && begun < until) turns += 1;
      await sleep(turnMilliseconds);
      await primitive.release?.();
    }
    return turns;
  };
  serve({ acquire: act('acquire'), release: act('release'), contend, stop });
}
