/** `npm run compare` reports how the same programs behave on the last release and on the checkout. See CONTRIBUTING.md. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker } from '../../../harness/process/worker.ts';
import { findRelease } from '../../../harness/util/released-build.ts';
import { RELEASE } from '../../../harness/util/releases.ts';
import { counted } from '../../../src/util/text.ts';
import { differencesOf, samplesOf, violationsIn, type Facts } from './facts.ts';
import { detailsOf, subjectOf, summaryOf, violationsOf, type Result } from './report.ts';

type Workers = readonly [release: Worker, checkout: Worker];

const USAGE = `Usage: npm run compare -- [--full] [--details] [--seeds N] [PATTERN]

Runs the programs whose name matches PATTERN on the last release and on the
checkout, and reports the differences. Fails only on a violation.

  --full      run all programs, instead of a sample
  --details   list the differences by program, instead of grouping them
  --seeds N   a difference must hold for this many seeds (default 5)`;
/** A rare event needs more seeds to yield enough times. After this multiple, its difference counts anyway. */
const MAX_SEEDS_FACTOR = 4;
/** Node keeps a derived signal with a listener until it aborts, and with it the cluster of a program that never ends. */
const PROGRAMS_PER_WORKER = 250;

const flag = { type: 'boolean', default: false } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { full: flag, details: flag, help: flag, seeds: { type: 'string', default: '5' } },
});
if (values.help) {
  console.log(USAGE);
  process.exit();
}
const seeds = Number(values.seeds);
if (!(seeds >= 1)) exitWithUsage('--seeds must be 1 or more.');
const pattern = new RegExp(positionals[0] ?? '');

const release = await findRelease();
const all = await withWorkers((_, names) => Promise.resolve(names));
const programs = all.filter((name) => pattern.test(name));
if (programs.length === 0) {
  const examples = Map.groupBy(all, subjectOf)
    .values()
    .map(([first]) => first);
  exitWithUsage(['No program matches. One program of each subject:', ...examples].join('\n  '));
}

console.log(
  `Comparing the checkout with ${RELEASE.version} in ${counted(programs.length, 'program')}.`,
);
const results: Result[] = [];
const earlierWarnings: Facts = {};
const laterWarnings: Facts = {};
while (results.length < programs.length) {
  if (results.length > 0) console.error(`${results.length} programs are done.`);
  const batch = programs.slice(results.length, results.length + PROGRAMS_PER_WORKER);
  await withWorkers(async (workers) => {
    for (const program of batch) results.push(await compare(workers, program));
    const [earlier, later] = await onBoth<Facts>(workers, 'warnings');
    Object.assign(earlierWarnings, earlier);
    Object.assign(laterWarnings, later);
  });
}
const differing = results.filter(({ differences }) => differences.length > 0).length;
const warnings = differencesOf([earlierWarnings], [laterWarnings]);
results.push({ program: 'any program', differences: warnings, violations: [] });

const violating = results.filter(({ violations }) => violations.length > 0).length;
const report = values.details ? detailsOf(results) : summaryOf(results);
const totals = `Programs with a difference: ${differing}. With a violation: ${violating}.`;
console.log([...report, ...violationsOf(results), '', totals].join('\n'));
if (violating > 0) process.exitCode = 1;

/** Starts a worker for each version, and passes them to `use` with the names of all programs. */
async function withWorkers<T>(use: (workers: Workers, names: string[]) => Promise<T>): Promise<T> {
  const workers = [start(release), start(undefined)] as const;
  try {
    const [names] = await onBoth<string[]>(workers, 'list', values.full);
    return await use(workers, names);
  } finally {
    await Promise.all(workers.map((worker) => worker.kill()));
  }
}

/** @param build - the directory of the release, or undefined for the checkout */
function start(build: string | undefined): Worker {
  return new Worker(join(import.meta.dirname, 'worker.ts'), [], {
    NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
    // A released package has no NestJS beside it, and must share the copy that starts the application.
    NODE_PATH: join(import.meta.dirname, '../../../node_modules'),
    LEASEHOLD_COMPARED_BUILD: build,
  });
}

function onBoth<T>(workers: Workers, name: string, argument?: unknown): Promise<[T, T]> {
  return Promise.all([workers[0].call<T>(name, argument), workers[1].call<T>(name, argument)]);
}

/** One seed can be luck. A further seed can only remove differences, so the first one without any is the last. */
async function compare(workers: Workers, program: string): Promise<Result> {
  const before: Facts[] = [];
  const after: Facts[] = [];
  for (let seed = 1; ; seed += 1) {
    const [earlier, later] = await onBoth<Facts>(workers, 'run', { name: program, seed });
    before.push(earlier);
    after.push(later);
    const differences = differencesOf(before, after);
    const isConfirmed = differences.every(({ fact }) => samplesOf(fact, before, after) >= seeds);
    if (isConfirmed || seed >= MAX_SEEDS_FACTOR * seeds)
      return { program, differences, violations: violationsIn(after) };
  }
}

function exitWithUsage(problem: string): never {
  console.error(`${problem}\n\n${USAGE}`);
  process.exit(2);
}
