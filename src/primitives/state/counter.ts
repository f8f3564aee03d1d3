import { invalid } from '../../util/errors.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import { numberText } from '../../util/arguments.ts';
import type { WaitOptions } from './deadline.ts';
import type { StateCell } from './state-cell.ts';
import type { StateKind } from './state-lease.ts';

export type CounterOperation =
  | { readonly do: 'add'; readonly n: number }
  | { readonly do: 'set'; readonly expected: number; readonly value: number };

/**
 * The result of `add` is the new value. The result of `set` is whether the counter had the expected value and was
 * changed.
 */
type CounterResult = number | boolean;

/** Defines how a counter is stored and changed. Its value is a safe JavaScript integer. */
export const COUNTER: StateKind<number, CounterOperation, CounterResult> = {
  name: 'counter',
  initial: 0,
  read: ({ fields }) => wholeNumber(fields.get('value')),
  fields: (value) => ({ value: String(value) }),
  apply: (value, operation) => {
    if (operation.do === 'add') {
      const sum = value + operation.n;
      if (Number.isSafeInteger(sum)) return { state: sum, result: sum };
      throw invalid(
        `the sum of ${value} and ${operation.n} is out of range: a counter holds a whole number up to 2^53 - 1 in size; nothing was added`,
      );
    }
    const isExpected = value === operation.expected;
    return { state: isExpected ? operation.value : value, result: isExpected };
  },
  note: String,
  recall: wholeNumber,
};

type Cell = StateCell<number, CounterOperation, CounterResult>;

/**
 * An integer that all processes share. The value starts at 0, and persists after the processes exit. Create the counter
 * with `Leasehold.counter`.
 *
 * Its Lease never expires, because a late process must still find the number. To correct the counter by hand, edit
 * `value` in the annotation `leasehold.dev/state`.
 */
export class Counter {
  readonly name: string;
  readonly #cell: () => Cell;

  /** @internal */
  constructor(name: string, cell: () => Cell) {
    this.name = name;
    this.#cell = cell;
  }

  /**
   * Adds `n`, exactly once, and resolves with the sum.
   *
   * Retries while the API server cannot be reached. After `TIMEOUT`, `ABORTED` and `CLOSED` nothing was added; after
   * `UNKNOWN_OUTCOME` it may have been.
   *
   * Costs one write, and also one read if other processes write. Calls that arrive during a write share the next one.
   *
   * @param n - a whole number, which may be negative; the default is 1
   * @example
   * ```ts
   * const sum = await leasehold.counter('orders').add(3, { timeout: '10s' });
   * ```
   * @throws LeaseholdError `INVALID_ARGUMENT` (also for a sum beyond 2^53 - 1), `TIMEOUT`, `ABORTED`, `CLOSED`,
   * `UNKNOWN_OUTCOME`, `FOREIGN_LEASE`, `UNREADABLE_RECORD`, `FORBIDDEN`, `NAMESPACE_NOT_FOUND`,
   * `NAMESPACE_TERMINATING` or `API_ERROR`
   */
  async add(n = 1, options: WaitOptions = {}): Promise<number> {
    checkWhole(n, 'the number to add');
    return (await this.#cell().change({ do: 'add', n }, options)) as number;
  }

  /**
   * The current value; 0 if nothing was added yet.
   *
   * @throws LeaseholdError as {@link Counter.add}, except `UNKNOWN_OUTCOME`
   */
  async get(options: WaitOptions = {}): Promise<number> {
    return this.#cell().readWithDeadline(options);
  }

  /**
   * Sets the counter to `value` if its current value is `expected`. Resolves with true if the counter had the expected
   * value.
   *
   * @throws LeaseholdError as {@link Counter.add}
   */
  async compareAndSet(
    expected: number,
    value: number,
    options: WaitOptions = {},
  ): Promise<boolean> {
    checkWhole(expected, 'the expected value');
    checkWhole(value, 'the value');
    return (await this.#cell().change({ do: 'set', expected, value }, options)) as boolean;
  }

  /** Returns the value as text in `state`: see {@link Lock.status}. */
  async status(options: StatusOptions = {}): Promise<Status> {
    return this.#cell().status(options);
  }
}

function checkWhole(value: number, what: string): void {
  if (Number.isSafeInteger(value)) return;
  throw invalid(`${what} is ${numberText(value)}: give a whole number, up to 2^53 - 1 in size`);
}

function wholeNumber(text: string | undefined): number | undefined {
  if (text === undefined || !/^-?[0-9]{1,16}$/.test(text)) return undefined;
  const value = Number(text);
  // Turns -0 into 0.
  return Number.isSafeInteger(value) ? value + 0 : undefined;
}
