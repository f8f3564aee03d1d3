import { runInThreads } from '../threads.ts';
import { execute } from './execute.ts';
import { PROGRAMS, type ProgramName } from './programs.ts';
import type { Schedule } from './schedule.ts';
import { search, type SearchResult } from './search.ts';

/** A task for a worker thread: the schedules with one prefix. */
export interface Job {
  readonly name: ProgramName;
  readonly maxDeviations: number;
  readonly prefix: Schedule;
}

/** Runs the same schedules as {@link search}, divided among threads by their first deviation. */
export async function searchInParallel(
  name: ProgramName,
  maxDeviations: number,
  threads: number,
): Promise<SearchResult> {
  // Single deviations take less time than starting a thread, and their failures are the easiest to read.
  const short = await search(PROGRAMS[name], Math.min(1, maxDeviations));
  if (short.failure || maxDeviations <= 1) return short;
  const { extensions } = await execute(PROGRAMS[name], []);
  const jobs = extensions.map((first): Job => ({ name, maxDeviations, prefix: [first] }));
  let total: SearchResult = { schedules: 1 };
  await runInThreads(new URL('./worker.ts', import.meta.url), threads, {
    nextJob: () => (total.failure ? undefined : jobs.shift()),
    onResult: (result: SearchResult) => {
      total = { ...result, ...total, schedules: total.schedules + result.schedules };
    },
  });
  return total;
}
