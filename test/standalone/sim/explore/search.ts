import type { Finding } from '../finding.ts';
import { execute } from './execute.ts';
import type { Program } from './programs.ts';
import type { Schedule } from './schedule.ts';

export interface SearchResult {
  /** How many schedules have run. */
  readonly schedules: number;
  readonly failure?: Finding & { readonly schedule: Schedule };
}

/** Runs each schedule that starts with `prefix` and has at most `maxDeviations`, shortest first, until one fails. */
export async function search(
  program: Program,
  maxDeviations: number,
  prefix: Schedule = [],
): Promise<SearchResult> {
  const queue = [prefix];
  for (const [index, schedule] of queue.entries()) {
    const { finding, extensions } = await execute(program, schedule);
    if (finding) return { schedules: index + 1, failure: { ...finding, schedule } };
    if (schedule.length < maxDeviations)
      queue.push(...extensions.map((next) => [...schedule, next]));
  }
  return { schedules: queue.length };
}
