// @module-tag long
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  barrierKind,
  type BarrierOperation,
  type GenerationId,
} from '../../../src/primitives/state/barrier-kind.ts';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { describeState, parseState } from '../../../src/protocol/state.ts';
import { COUNTER, type CounterOperation } from '../../../src/primitives/state/counter.ts';
import { latchKind, type LatchOperation } from '../../../src/primitives/state/latch.ts';
import {
  changedStateLease,
  newStateLease,
  parseStateLease,
  type ParsedState,
  type StateKind,
} from '../../../src/primitives/state/state-lease.ts';
import { forAll } from './budget.ts';
import { mangle, mangling } from './mangling.ts';

/**
 * The test input for a counter, latch or barrier. `kinds` has one definition per process, because processes may
 * configure different counts. `operation` generates random operations.
 */
interface Case<State, Operation, Result> {
  readonly kinds: readonly StateKind<State, Operation, Result>[];
  readonly operation: fc.Arbitrary<Operation>;
}

const whole = fc.oneof(fc.integer({ min: -3, max: 3 }), fc.maxSafeInteger());
const counter: Case<number, CounterOperation, unknown> = {
  kinds: [COUNTER],
  operation: fc.oneof(
    fc.record({ do: fc.constant('add' as const), n: whole }),
    fc.record({ do: fc.constant('set' as const), expected: whole, value: whole }),
  ),
};
const latch = {
  kinds: [3, 3, 2].map((count) => latchKind('latch', count)),
  operation: fc.oneof<fc.Arbitrary<LatchOperation>[]>(
    fc.record({ do: fc.constant('down' as const), n: fc.integer({ min: 1, max: 4 }) }),
    fc.constant({ do: 'reset' as const }),
  ),
};
const idOf = (attempt: number): string => `0a-${attempt}`;
const id = fc.integer({ min: 1, max: 200 }).map(idOf);
/** The ids of all generated barrier parties. The test treats all of them as alive. */
const living = new Set(Array.from({ length: 201 }, (_, attempt) => idOf(attempt)));
const joined = { id, era: id, generation: fc.integer({ min: 1, max: 3 }) };
const barrier = {
  kinds: [3, 3, 2].map((parties) => barrierKind('barrier', parties)),
  operation: fc.oneof<fc.Arbitrary<BarrierOperation>[]>(
    fc.record({ do: fc.constant('arrive' as const), id }).map((one) => ({
      ...one,
      text: 'v=1 session=s',
      living,
    })),
    fc.record({ do: fc.constant('break' as const), ...joined }),
    fc.record({ do: fc.constant('reset' as const), era: id }),
  ),
};

/**
 * Returns the result of an operation, or its error message. A barrier's result is reduced to `era` and `generation`,
 * which identify one round of the barrier.
 */
function outcomeOf(apply: () => { readonly result: unknown }): unknown {
  try {
    const { result } = apply();
    if (typeof result !== 'object') return result;
    const { era, generation } = result as GenerationId;
    return { era, generation };
  } catch (error) {
    expect(isLeaseholdError(error)).toBe(true);
    return String(error);
  }
}

describe.each([
  ['a counter', counter],
  ['a latch', latch],
  ['a barrier', barrier],
] as [string, Case<unknown, unknown, unknown>][])('the Lease of %s', (_, { kinds, operation }) => {
  const first = kinds[0] as StateKind<unknown, unknown, unknown>;
  const steps = fc.array(
    fc.record({ by: fc.nat({ max: kinds.length - 1 }), operation, writer: fc.nat({ max: 70 }) }),
    { maxLength: 100 },
  );
  const made = (): ParsedState<unknown> => stored(newStateLease(first, leaseName('It'), 'ns', 0));
  const stored = (lease: Lease): ParsedState<unknown> => parseStateLease(first, lease);

  it('stores each state, and lets each writer find out the result of its own last write', () =>
    forAll(100, [steps], (all) => {
      let reading = made();
      for (const [index, { by, operation: operated, writer }] of all.entries()) {
        const kind = kinds[by] ?? first;
        const before = reading.state;
        const outcome = outcomeOf(() => kind.apply(before, operated));
        const recalled = kind.recall(kind.note(before));
        expect(outcomeOf(() => kind.apply(recalled, operated))).toEqual(outcome);
        if (typeof outcome === 'string') continue;
        const { state } = kind.apply(before, operated);
        const write = { sequence: index, from: kind.note(before) };
        const name = `w${writer}`;
        const lease = changedStateLease(kind, reading, state, name, write, 0);
        reading = stored(lease);
        expect(reading.state).toEqual(state);
        const { applied, writes, forgotten } = reading.record;
        expect(applied.get(name)).toEqual({ ...write, at: writes });
        // The Lease records the last write of each writer, for at most 64 writers. `forgotten` is the newest write that
        // was dropped from this list, so every listed write must be newer.
        expect(applied.size).toBeLessThanOrEqual(64);
        for (const { at } of applied.values()) expect(at).toBeGreaterThan(forgotten);
      }
    }));

  it('either fails to parse after corruption, or can be written back with the same state', () =>
    forAll(1_000, [steps, fc.nat(), mangling], (all, which, how) => {
      let reading = made();
      for (const { operation: operated, writer } of all.slice(0, 5)) {
        const outcome = outcomeOf(() => first.apply(reading.state, operated));
        if (typeof outcome === 'string') continue;
        const { state } = first.apply(reading.state, operated);
        const write = { sequence: 1, from: first.note(reading.state) };
        reading = stored(changedStateLease(first, reading, state, `w${writer}`, write, 0));
      }
      const { lease } = reading.record;
      const annotations = { ...lease.metadata.annotations };
      const keys = Object.keys(annotations);
      const key = keys[which % keys.length] ?? '';
      annotations[key] = mangle(Buffer.from(annotations[key] ?? ''), how).toString();
      const edited = { ...lease, metadata: { ...lease.metadata, annotations } };
      let read: ParsedState<unknown>;
      try {
        read = stored(edited);
      } catch (error) {
        const isExpected = ['UNREADABLE_RECORD', 'FOREIGN_LEASE'].some(
          (code) => isLeaseholdError(error) && error.code === code,
        );
        expect(isExpected, String(error)).toBe(true);
        return;
      }
      describeState(parseState(edited));
      const write = { sequence: 2, from: first.note(read.state) };
      const again = stored(changedStateLease(first, read, read.state, 'me', write, 0));
      expect(again.state).toEqual(read.state);
      expect(again.record.writes).toBe(read.record.writes + 1);
    }));
});
