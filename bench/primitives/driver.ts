import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic } from '../../harness/util/statistics.ts';
import { serve } from '../../harness/process/worker.ts';

/**
 * A synchronization primitive that a process acquires and releases. If the primitive is a counter, `acquire` increments
 * the counter.
 */
export interface Primitive {
  acquire(): Promise<unknown>;
  release?(): Promise<unknown>;
}

/** An interval on the monotonic clock that all processes of this machine share. */
export type Span = readonly [start: number, end: number];

/**
 * A worker process that runs operations on request and reports how long they took. It uses either leasehold or a
 * third-party system.
 */
export interface Driver {
  call(action: keyof Primitive, what: Repetition): Promise<Span>;
  /**
   * Repeatedly acquires the primitive and holds it for 5 ms. Returns the number of acquisitions between `from` and
   * `until`.
   */
  call(action: 'contend', what: ContentionWindow): Promise<number>;
  stop(): Promise<void>;
}

/** The name of a primitive, and how many times to repeat the operation. */
export type Repetition = readonly [primitive: string, times: number];

export type ContentionWindow = readonly [primitive: string, from: number, until: number];

export const turnMilliseconds = 5;

/** Called in the worker: serves the {@link Driver} calls for these primitives. */
export function servePrimitives(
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
    async ([name, times]: Repetition) => {
      const primitive = find(name);
      const start = monotonic();
      for (let done = 0; done < times; done += 1) await primitive[action]?.();
      return [start, monotonic()] satisfies Span;
    };
  const contend = async ([name, from, until]: ContentionWindow): Promise<number> => {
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
