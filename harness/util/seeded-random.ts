import { seeded } from './random.ts';

/** A deterministic random number generator: the same seed gives the same numbers. */
export class SeededRandom {
  /** Returns a number from 0 (inclusive) to 1 (exclusive). */
  readonly next: () => number;

  constructor(seed: number) {
    this.next = seeded(seed);
  }

  between(min: number, max: number): number {
    return min + this.next() * (max - min);
  }

  /** Returns true with the given probability. */
  chance(probability: number): boolean {
    return this.next() < probability;
  }

  pick<T>(from: readonly T[]): T {
    return this.weighted(from.map((value) => [value, 1] as const));
  }

  weighted<T>(from: readonly (readonly [T, number])[]): T {
    let left = this.next() * from.reduce((sum, [, weight]) => sum + weight, 0);
    for (const [value, weight] of from) {
      left -= weight;
      if (left < 0) return value;
    }
    const last = from.at(-1);
    if (!last) throw new RangeError('nothing to choose from');
    return last[0];
  }
}
