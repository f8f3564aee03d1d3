import { beforeAll } from 'vitest';
import { Guarded, type Pod } from '../../../harness/cluster/guarded.ts';

/** There from `beforeAll` on, in a file of tests that calls {@link useCast}. */
export let guarded: Guarded;
export let victim: Pod;
export let thief: Pod;
export let other: Pod;

/** A guarded namespace for the tests of one file, a pod that holds there, one that may not, and one beside them. */
export function useCast(open = (): Promise<Guarded> => Guarded.open()): void {
  beforeAll(async () => {
    guarded = await open();
    const names = ['victim', 'thief', 'other'] as const;
    [victim, thief, other] = (await Promise.all(names.map((name) => guarded.pod(name)))) as [
      Pod,
      Pod,
      Pod,
    ];
    return () => guarded[Symbol.asyncDispose]();
  });
}
