/** What one run of a program has noticed. A name that ends in `(ms)` is a time, and any other is a count. */
export type Facts = Readonly<Record<string, number>>;

/** The prefix of a fact that is wrong in any version. */
export const VIOLATION = 'violation: ';

export interface Difference {
  readonly fact: string;
  /** The medians over the seeds. */
  readonly before: number;
  readonly after: number;
}

/** Two versions draw their jitter in another order, so values that are this close count as equal. */
const TOLERANCE = {
  time: { absolute: 250, relative: 0.1 },
  requests: { absolute: 0, relative: 0.25 },
  count: { absolute: 0, relative: 0.05 },
};

/** Returns the facts in which each run of one version clearly differs from each run of the other. */
export function differencesOf(before: readonly Facts[], after: readonly Facts[]): Difference[] {
  const names = new Set([...before, ...after].flatMap((facts) => Object.keys(facts)));
  return [...names].flatMap((fact) => {
    const [a, b] = [valuesOf(before, fact), valuesOf(after, fact)];
    // A time is missing if the thing did not happen, which its count already shows.
    if (a.length === 0 || b.length === 0) return [];
    const isDifferent = isClearlyBelow(a, b, fact) || isClearlyBelow(b, a, fact);
    return isDifferent ? [{ fact, before: medianOf(a), after: medianOf(b) }] : [];
  });
}

/** Returns how many values of a fact both versions have. A run lacks a time if the thing did not happen. */
export function samplesOf(fact: string, before: readonly Facts[], after: readonly Facts[]): number {
  return Math.min(valuesOf(before, fact).length, valuesOf(after, fact).length);
}

/** Returns the violations that occur in any of the runs. */
export function violationsIn(runs: readonly Facts[]): string[] {
  const facts = new Set(runs.flatMap((run) => Object.keys(run)));
  return [...facts].filter((fact) => fact.startsWith(VIOLATION));
}

export function kindOf(fact: string): keyof typeof TOLERANCE {
  if (fact.endsWith('(ms)')) return 'time';
  return fact.includes(' sends ') ? 'requests' : 'count';
}

function valuesOf(runs: readonly Facts[], fact: string): number[] {
  const missing = kindOf(fact) === 'time' ? [] : [0];
  return runs.flatMap((facts) => facts[fact] ?? missing);
}

function isClearlyBelow(low: readonly number[], high: readonly number[], fact: string): boolean {
  const { absolute, relative } = TOLERANCE[kindOf(fact)];
  const lowest = Math.min(...high);
  return lowest - Math.max(...low) > absolute + relative * lowest;
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}
