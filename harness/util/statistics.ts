/** For an even number of values, returns the mean of the middle two. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.slice(Math.ceil(sorted.length / 2) - 1, Math.floor(sorted.length / 2) + 1);
  return sum(middle) / middle.length;
}

/** Uses the nearest-rank method, so with fewer than 100 values the 99th percentile is the maximum. */
export function quantile(values: readonly number[], q: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(q * sorted.length) - 1)] ?? Number.NaN;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/**
 * Returns Jain's fairness index (Jain, Chiu and Hawe, 1984). It is 1 if all n shares are equal, and 1/n if only one is
 * nonzero.
 */
export function jainIndex(shares: readonly number[]): number {
  const squares = sum(shares.map((share) => share * share));
  return sum(shares) ** 2 / (shares.length * squares);
}

/** The machine's monotonic clock in milliseconds: the same in every process. */
export function monotonic(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
