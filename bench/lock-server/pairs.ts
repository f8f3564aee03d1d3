import { monotonic } from '../../harness/util/statistics.ts';

/** Acquires and releases the uncontended lock with this name. */
type Pair = (name: string) => Promise<void>;

const callers = 100;

/** Acquires and releases a lock `pairs` times in sequence. Returns the duration of each cycle in milliseconds. */
export async function oneByOne(pair: Pair, pairs: number): Promise<number[]> {
  const times: number[] = [];
  for (let order = 0; order < pairs; order += 1) {
    const start = monotonic();
    await pair(`order-${order}`);
    times.push(monotonic() - start);
  }
  return times;
}

/**
 * Runs 100 concurrent callers, and returns the total number of acquisitions per second. Each caller acquires and
 * releases its own locks.
 */
export async function crowd(pair: Pair, milliseconds: number): Promise<number> {
  const start = monotonic();
  const until = start + milliseconds;
  let pairs = 0;
  const call = async (caller: number): Promise<void> => {
    for (let order = 0; monotonic() < until; order += 1) {
      await pair(`order-${caller}-${order}`);
      pairs += 1;
    }
  };
  await Promise.all(Array.from({ length: callers }, (_, caller) => call(caller)));
  return (pairs / (monotonic() - start)) * 1_000;
}
