import { median } from '../../harness/util/statistics.ts';
import type { Figure } from '../support/report.ts';
import type { Sample } from './failures.ts';

/** The ratio between two cells of the table, with its optional limit. */
export type Ratio = readonly [cell: string, baseline: string, atMost?: number];

/** Runs the phases in order, and prints each sample as it arrives. */
export async function samplesOf(...phases: readonly AsyncIterable<Sample>[]): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (const phase of phases) {
    for await (const sample of phase) {
      console.error(`${cellOf(sample)}: ${sample.ms.toFixed(0)} ms`);
      samples.push(sample);
    }
  }
  return samples;
}

function cellOf({ holder, failure }: Sample): string {
  return `${holder}.${failure}`;
}

export function figuresOf(samples: readonly Sample[], ratios: readonly Ratio[]): Figure[] {
  const timesOf = (cell: string): number[] =>
    samples.filter((sample) => cellOf(sample) === cell).map(({ ms }) => Math.round(ms));
  return [
    ...[...new Set(samples.map(cellOf))].sort().map((cell) => ({
      name: `${cell}Ms`,
      value: median(timesOf(cell)),
      meaning: `median of ${timesOf(cell).join(', ')}`,
    })),
    ...ratios.map(([cell, baseline, atMost]) => ({
      name: `${cell}Ratio`,
      value: median(timesOf(cell)) / median(timesOf(baseline)),
      atMost,
      meaning: `${cell}Ms over ${baseline}Ms`,
    })),
  ];
}
