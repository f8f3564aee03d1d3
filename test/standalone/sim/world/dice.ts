import type { Random } from '../../../../src/util/clock.ts';
import { seeded } from '../../../../harness/util/random.ts';

/** Random choices from one seeded generator. */
export class Dice {
  readonly random: Random;

  constructor(seed: number) {
    this.random = seeded(seed);
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  /** An integer from 0 up to, but not including, `max`. */
  below(max: number): number {
    return Math.floor(this.random() * max);
  }

  between(min: number, max: number): number {
    return min + this.random() * (max - min);
  }

  /** A number from 0 to `max`, biased toward small values. */
  mostlyShort(max: number): number {
    return this.random() ** 3 * max;
  }

  pick<T>(choices: readonly T[]): T | undefined {
    return choices[this.below(choices.length)];
  }

  /** Picks one choice with a probability proportional to its weight. */
  weighted<T extends { readonly weight: number }>(choices: readonly T[]): T | undefined {
    let left = this.random() * choices.reduce((sum, { weight }) => sum + weight, 0);
    return choices.find(({ weight }) => (left -= weight) < 0);
  }
}
