import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { build } from '../support/build.ts';
import { strippedArguments } from '../support/strip-types.ts';
import type { Figure } from '../support/report.ts';
import { median } from '../../harness/util/statistics.ts';
import { ROOT } from '../../harness/util/root.ts';

const run = promisify(execFile);
const entry = pathToFileURL(join(ROOT, 'dist/testing/index.js')).href;
const processes = 9;
const starts = 20;

/** Measures how long `ApiServer.start` of the built package takes. Needs no real API server. */
export async function measure(): Promise<Figure[]> {
  build();
  const all: Started[] = [];
  for (let count = 0; count < processes; count += 1) all.push(await inNewProcess());
  const first = all.map(({ startsMs }) => startsMs[0] ?? Number.NaN);
  const later = all.flatMap(({ startsMs }) => startsMs.slice(1));
  return [
    {
      name: 'firstStartMs',
      value: median(first),
      atMost: 80,
      meaning: `time from the first ApiServer.start of a process to its first response; median of ${processes} processes`,
    },
    {
      name: 'laterStartMs',
      value: median(later),
      meaning: `the same for the next ${starts - 1} starts`,
    },
    {
      name: 'importMs',
      value: median(all.map(({ importMs }) => importMs)),
      meaning: "time to import 'leasehold/testing'",
    },
  ];
}

interface Started {
  readonly importMs: number;
  readonly startsMs: readonly number[];
}

async function inNewProcess(): Promise<Started> {
  const { stdout } = await run('node', strippedArguments('embedded/start-servers.ts'), {
    cwd: ROOT,
    env: { ...process.env, LEASEHOLD_BUILD: entry, STARTS: String(starts) },
  });
  return JSON.parse(stdout) as Started;
}
