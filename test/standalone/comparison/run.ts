/** `npm run compare` runs the same programs on the newest release and on the checkout. See CONTRIBUTING.md. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker } from '../../../harness/process/worker.ts';
import { findRelease } from '../../../harness/util/released-build.ts';
import { RELEASE } from '../../../harness/util/releases.ts';
import { BREAKS } from '../../release/breaks.ts';
import { explains, type Approval } from './approval.ts';
import { APPROVED } from './approved.ts';
import { EXEMPT, gapsOf } from './exempt.ts';
import { differencesOf, samplesOf, type Difference, type Facts } from './facts.ts';

const USAGE = 'Usage: npm run compare -- [--full] [--seeds N] [PATTERN]';
/** One seed can be luck, so a difference counts only if it holds for this many. */
const SEEDS_TO_CONFIRM = '5';
/** A rare event needs more seeds to yield that many times. After this multiple, its difference counts anyway. */
const MAX_SEEDS_FACTOR = 4;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    full: { type: 'boolean', default: false },
    seeds: { type: 'string', default: SEEDS_TO_CONFIRM },
  },
});
const { full } = values;
const seeds = Number(values.seeds);
if (!(seeds >= 1)) exitWithUsage('--seeds must be 1 or more.');
const [pattern] = positionals;
const approved = [
  ...APPROVED,
  ...BREAKS.flatMap(({ step, compare = [] }) =>
    compare.map((difference): Approval => ({ kind: 'break', change: step, ...difference })),
  ),
];
const used = new Set<Approval>();

if (pattern === undefined) await checkCoverage();

await using stack = new AsyncDisposableStack();
const workers = [start(await findRelease()), start(undefined)] as const;
const [all] = await onBoth<string[]>('list', full);
const programs = all.filter((name) => new RegExp(pattern ?? '').test(name));
if (programs.length === 0) exitWithUsage(`No program matches. The programs:\n${all.join('\n')}`);

console.log(
  `Comparing the checkout with ${RELEASE.version} in ${String(programs.length)} programs.`,
);
let failures = 0;
for (const program of programs) report(program, await compare(program));
const [earlierWarnings, laterWarnings] = await onBoth<Facts>('warnings');
report('all programs', differencesOf([earlierWarnings], [laterWarnings]));

const unused = full && pattern === undefined ? approved.filter((one) => !used.has(one)) : [];
for (const { kind, change } of used) console.log(`\nListed ${kind}: ${change}`);
for (const { change } of unused) console.log(`\nListed, but not found: ${change}`);
console.log(`\n${String(failures)} programs have a difference that is not listed.`);
if (failures > 0 || unused.length > 0) {
  console.log('Restore the behaviour, or list the difference: see CONTRIBUTING.md.');
  process.exitCode = 1;
}

async function checkCoverage(): Promise<void> {
  // Loading the compiler takes longer than a run of a few programs.
  const { uncalledMethods } = await import('./coverage.ts');
  const gaps = gapsOf(uncalledMethods(), EXEMPT);
  if (gaps.length === 0) return;
  console.error(['test/standalone/comparison is incomplete.', ...gaps].join('\n'));
  process.exit(1);
}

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

/** A further seed can only remove differences, so the first one without any that are unlisted is the last. */
async function compare(name: string): Promise<Difference[]> {
  const before: Facts[] = [];
  const after: Facts[] = [];
  for (let seed = 1; ; seed += 1) {
    const [earlier, later] = await onBoth<Facts>('run', { name, seed });
    before.push(earlier);
    after.push(later);
    const found = differencesOf(before, after);
    const isDecided = found.every(
      (one) => approvalOf(name, one) !== undefined || samplesOf(one.fact, before, after) >= seeds,
    );
    if (isDecided || seed >= MAX_SEEDS_FACTOR * seeds) return found;
  }
}

function approvalOf(program: string, difference: Difference): Approval | undefined {
  return approved.find((approval) => explains(approval, program, difference));
}

function report(program: string, differences: readonly Difference[]): void {
  const lines: string[] = [];
  for (const difference of differences) {
    const { fact, before, after } = difference;
    const approval = approvalOf(program, difference);
    if (approval) used.add(approval);
    else lines.push(`  ${fact}: ${String(before)} -> ${String(after)}`);
  }
  if (lines.length === 0) return;
  console.log(['', program, ...lines].join('\n'));
  failures += 1;
}

function exitWithUsage(problem: string): never {
  console.error(`${problem}\n\n${USAGE}`);
  process.exit(2);
}
