import { parseArgs } from 'node:util';
import { textOf } from '../../../../src/util/errors.ts';
import { commit } from '../../../support/commit.ts';
import { headlineOf, type Finding } from '../finding.ts';
import { timelineOf } from '../timeline.ts';
import { execute } from './execute.ts';
import { searchInParallel } from './parallel-search.ts';
import { PROGRAMS, type ProgramName } from './programs.ts';
import { formatSchedule, parseSchedule, type Schedule } from './schedule.ts';

const NAMES = Object.keys(PROGRAMS) as ProgramName[];

const usage = `Usage: npm run explore -- [<program>...] [--deviations <n>]
       npm run explore -- <program> --replay <schedule>

Runs small programs under every schedule with a limited number of deviations.
Exits with 1 if an invariant is violated, and with 2 on any other error.

  --deviations <n>    maximum number of deviations in a schedule (default 1)
  --workers <n>       number of threads, from 2 deviations on (default 2)
  --replay <schedule> run one schedule, or "none", and print its timeline

Programs: ${NAMES.join(', ')}`;

process.exitCode = await main().catch((error: unknown) => {
  console.error(textOf(error));
  return 2;
});

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      deviations: { type: 'string', default: '1' },
      workers: { type: 'string', default: '2' },
      replay: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    console.log(usage);
    return 0;
  }
  const names = positionals.length === 0 ? NAMES : positionals.map(programNamed);
  if (values.replay !== undefined) return replay(names, values.replay);
  return explore(
    names,
    countOf('deviations', values.deviations),
    countOf('workers', values.workers),
  );
}

async function explore(
  names: readonly ProgramName[],
  maxDeviations: number,
  workers: number,
): Promise<number> {
  const exitCodes = new Map<ProgramName, number>();
  for (const name of names) {
    const startedAt = performance.now();
    const { schedules, failure } = await searchInParallel(name, maxDeviations, workers);
    if (failure) {
      exitCodes.set(name, report(name, failure.schedule, failure));
      continue;
    }
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
    console.log(
      `${name.padEnd(16)} ${String(schedules).padStart(7)} schedules ${seconds.padStart(7)} s`,
    );
  }
  if (exitCodes.size > 0) {
    console.log(`failed programs: ${[...exitCodes.keys()].join(', ')}`);
    return Math.min(...exitCodes.values());
  }
  console.log(`no violation with --deviations ${maxDeviations}`);
  return 0;
}

async function replay([name, another]: readonly ProgramName[], text: string): Promise<number> {
  if (!name || another) throw new Error('--replay needs the name of one program');
  const schedule = parseSchedule(text);
  if (!schedule)
    throw new Error(`--replay needs a schedule such as 3:delay,9:pause, not "${text}"`);
  const { world, finding } = await execute(PROGRAMS[name], schedule);
  if (finding) return report(name, schedule, finding);
  console.log([...timelineOf(world), '', 'no violation'].join('\n'));
  return 0;
}

/** Prints a failure, and returns its exit code. */
function report(name: ProgramName, schedule: Schedule, finding: Finding): number {
  console.log([...finding.timeline, '', headlineOf(finding)].join('\n'));
  console.log(`commit    ${commit()}`);
  console.log(`replay    npm run explore -- ${name} --replay ${formatSchedule(schedule)}`);
  return finding.invariant === undefined ? 2 : 1;
}

function programNamed(text: string): ProgramName {
  const name = NAMES.find((one) => one === text);
  if (!name) throw new Error(`there is no program "${text}": choose from ${NAMES.join(', ')}`);
  return name;
}

function countOf(flag: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text))
    throw new Error(`--${flag} must be a positive integer, not "${text}"`);
  return Number(text);
}
