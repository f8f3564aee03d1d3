/** `npm run compare` reports how the same programs behave on the last release and on the checkout. See CONTRIBUTING.md. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker } from '../../../harness/process/worker.ts';
import { findRelease } from '../../../harness/util/released-build.ts';
import { RELEASE } from '../../../harness/util/releases.ts';
import { counted } from '../../../src/util/text.ts';
import { differencesOf, samplesOf, violationsIn, type Facts } from './facts.ts';
import { detailsOf, subjectOf, summaryOf, violationsOf, type Result } from './report.ts';

const USAGE = `Usage: npm run compare -- [--full] [--details] [--seeds N] [PATTERN]

Runs the programs whose name matches PATTERN on the last release and on the
checkout, and reports the differences. Fails only on a violation.

  --full      run all programs, instead of a sample
  --details   list the differences by program, instead of grouping them
  --seeds N   a difference must hold for this many seeds (default 5)`;
/** A rare event needs more seeds to yield enough times. After this multiple, its difference counts anyway. */
const MAX_SEEDS_FACTOR = 4;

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

await using stack = new AsyncDisposableStack();
const workers = [start(await findRelease()), start(undefined)] as const;
const [all] = await onBoth<string[]>('list', values.full);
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
for (const program of programs) results.push(await compare(program));
const differing = results.filter(({ differences }) => differences.length > 0).length;
const [earlierWarnings, laterWarnings] = await onBoth<Facts>('warnings');
const warnings = differencesOf([earlierWarnings], [laterWarnings]);
results.push({ program: 'any program', differences: warnings, violations: [] });

const violating = results.filter(({ violations }) => violations.length > 0).length;
const report = values.details ? detailsOf(results) : summaryOf(results);
const totals = `Programs with a difference: ${differing}. With a violation: ${violating}.`;
console.log([...report, ...violationsOf(results), '', totals].join('\n'));
if (violating > 0) process.exitCode = 1;

/** @param build - the directory of the release, or undefined for the checkout */
function start(build: string | undefined): Worker {
  const worker = new Worker(join(import.meta.dirname, 'worker.ts'), [], {
    NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
    // A released package has no NestJS beside it, and must share the copy that starts the application.
    NODE_PATH: join(import.meta.dirname, '../../../node_modules'),
    LEASEHOLD_COMPARED_BUILD: build,
  });
  stack.defer(() => worker.kill());
  return worker;
}

function onBoth<T>(name: string, argument?: unknown): Promise<[T, T]> {
  return Promise.all([workers[0].call<T>(name, argument), workers[1].call<T>(name, argument)]);
}

/** One seed can be luck. A further seed can only remove differences, so the first one without any is the last. */
async function compare(program: string): Promise<Result> {
  const before: Facts[] = [];
  const after: Facts[] = [];
  for (let seed = 1; ; seed += 1) {
    const [earlier, later] = await onBoth<Facts>('run', { name: program, seed });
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
