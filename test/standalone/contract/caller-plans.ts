/** Generates the programs that `callers.ts` runs. */
import * as fc from 'fast-check';

export type CallerFault = 'outage' | 'stall' | 'session deletion' | 'close';

export type Step =
  /** Reads the account, waits, checks the signal, and writes. */
  | { readonly kind: 'update'; readonly ms: number }
  /** Like `update`, but writes in a reentrant call, which checks only its own signal. */
  | { readonly kind: 'save'; readonly ms: number }
  /** An `update` under a reentrant `acquire()`, which the callback does not await. */
  | { readonly kind: 'acquire'; readonly ms: number }
  | { readonly kind: 'throw' }
  | { readonly kind: 'fault'; readonly fault: CallerFault }
  | { readonly kind: 'parallel'; readonly branches: readonly Steps[] }
  /** Races the steps against a timer that rejects. */
  | { readonly kind: 'timeout'; readonly ms: number; readonly steps: Steps }
  | {
      readonly kind: 'nested';
      readonly result: 'awaited' | 'caught' | 'not awaited';
      readonly steps: Steps;
    };

export type Steps = readonly Step[];

export interface Plan {
  readonly steps: Steps;
  readonly atMost?: number | undefined;
  /** After its steps, the callback downgrades, and then reads for `ms`. */
  readonly downgrade?: { readonly ms: number; readonly fault: CallerFault | undefined } | undefined;
}

/** The longest duration outlasts a takeover on every backend. */
const ms = fc.constantFrom(0, 100, 3_000, 30_000);
const fault = fc.constantFrom<CallerFault>('outage', 'stall', 'session deletion', 'close');

function stepsOf(depth: number, isReentrant: boolean): fc.Arbitrary<Steps> {
  const choices: fc.Arbitrary<Step>[] = [
    fc.record({ kind: fc.constant('update'), ms }),
    fc.record({ kind: fc.constant('fault'), fault }),
  ];
  if (isReentrant) choices.push(fc.record({ kind: fc.constantFrom('save', 'acquire'), ms }));
  if (depth > 0) {
    const steps = stepsOf(depth - 1, isReentrant);
    const result = fc.constantFrom('awaited', 'caught', 'not awaited');
    choices.push(
      fc.record({ kind: fc.constant('parallel'), branches: fc.tuple(steps, steps) }),
      fc.record({ kind: fc.constant('timeout'), ms, steps }),
    );
    if (isReentrant) choices.push(fc.record({ kind: fc.constant('nested'), result, steps }));
  }
  // A throw skips all later steps, so it is rarer.
  const step = fc.oneof(...choices.map((arbitrary) => ({ arbitrary, weight: 3 })), {
    arbitrary: fc.constant<Step>({ kind: 'throw' }),
    weight: 1,
  });
  return fc.array(step, { minLength: 1, maxLength: 3 });
}

function maybe<T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return fc.option(value, { nil: undefined, freq: 2 });
}

export function plans(isReentrant: boolean): fc.Arbitrary<Plan> {
  return fc.noBias(
    fc.record({
      steps: stepsOf(2, isReentrant),
      atMost: maybe(fc.constantFrom(2_000, 10_000)),
      downgrade: maybe(fc.record({ ms, fault: maybe(fault) })),
    }),
  );
}
