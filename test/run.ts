/**
 * `npm test`: the whole suite, on a real kube-apiserver and etcd and together with the released versions when
 * they can be had. Says so loudly when they cannot, and fails then under CI. Its last line is the plain count.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DIST, buildIfChanged } from './built.ts';
import { findHelm } from './chart/helm.ts';
import { findPrometheus } from './chart/prometheus.ts';
import { findBinaries, findElector, findKubectl } from './cluster/binaries.ts';
import { ClusterUnavailableError } from './cluster/errors.ts';
import { ReleasedUnavailableError, findReleased } from './compatibility/builds.ts';

interface Report {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly numPendingTests: number;
  readonly numFailedTestSuites: number;
}

const required = Boolean(process.env.CI);
const withoutCluster = await whyUnavailable(findBinaries);
if (withoutCluster !== undefined) {
  warn(
    `NOT TESTED AGAINST A REAL API SERVER: ${withoutCluster}`,
    'Only the tests that need none are run, and those on the embedded one.',
  );
}
if (withoutCluster === undefined) {
  // Before any test and one after the other, as each build keeps every core busy. A test says if one is missing.
  for (const find of [findElector, findKubectl, findHelm, findPrometheus])
    await whyUnavailable(find);
}
const withoutReleased = await whyUnavailable(findReleased);
if (withoutReleased !== undefined) {
  warn(`NOT TESTED TOGETHER WITH THE RELEASED VERSIONS: ${withoutReleased}`);
}

await buildIfChanged();

const directory = mkdtempSync(join(tmpdir(), 'leasehold-test-'));
const output = join(directory, 'report.json');
const projects = [
  'unit*',
  'search',
  'embedded',
  ...(withoutReleased === undefined ? ['compatibility-*'] : []),
  ...(withoutCluster === undefined ? ['chaos', 'cluster'] : []),
];
const { status } = spawnSync(
  'vitest',
  [
    'run',
    ...projects.flatMap((project) => ['--project', project]),
    '--reporter=default',
    '--reporter=json',
    `--outputFile.json=${output}`,
    ...process.argv.slice(2),
  ],
  {
    stdio: 'inherit',
    shell: process.platform === 'win32',
    env: {
      ...process.env,
      LEASEHOLD_PROGRAM: join(DIST, 'cli/main.js'),
      ...(withoutCluster === undefined ? { LEASEHOLD_REAL_SERVER: '1' } : {}),
    },
  },
);
const report = JSON.parse(readFileSync(output, 'utf8')) as Report;
rmSync(directory, { recursive: true });
const { numPassedTests, numFailedTests, numPendingTests, numFailedTestSuites } = report;
const skipped = numPendingTests > 0 ? `, ${String(numPendingTests)} skipped` : '';
console.log(`${String(numPassedTests)} passed, ${String(numFailedTests)} failed${skipped}`);
process.exitCode = status ?? 1;
if (numPassedTests === 0 || numFailedTestSuites > 0) process.exitCode = 1;

async function whyUnavailable(find: () => Promise<unknown>): Promise<string | undefined> {
  try {
    await find();
    return undefined;
  } catch (error) {
    if (error instanceof ClusterUnavailableError || error instanceof ReleasedUnavailableError) {
      return error.message;
    }
    throw error;
  }
}

/** An error under CI. */
function warn(...lines: readonly string[]): void {
  const line = '='.repeat(98);
  process.stderr.write(`${[line, ...lines, line].join('\n')}\n`);
  if (required) process.exit(1);
}
