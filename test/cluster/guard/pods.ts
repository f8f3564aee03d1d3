import { beforeAll } from 'vitest';
import { Guarded, type Pod } from '../../../harness/cluster/guarded.ts';

/** Set in `beforeAll` for test files that call {@link useGuardedPods}. */
export let guarded: Guarded;
export let victim: Pod;
export let thief: Pod;
export let other: Pod;

/**
 * Sets up a guarded namespace and three pods for one test file: the holder (`victim`), the attacker (`thief`) and a
 * bystander (`other`).
 */
export function useGuardedPods(open = (): Promise<Guarded> => Guarded.open()): void {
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
