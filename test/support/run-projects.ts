import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DIST, buildIfChanged } from './built.ts';
import { REPORTERS } from './ledger.ts';

/** The fields of Vitest's JSON report that the summary needs. */
interface Report {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly numPendingTests: number;
  readonly numFailedTestSuites: number;
}

/**
 * Runs Vitest projects with the arguments of this process, prints a one-line summary and returns the exit code. The
 * tests use the built CLI, because it starts twice as fast as the TypeScript sources.
 */
export async function runProjects(projects: readonly string[]): Promise<number> {
  await buildIfChanged();
  using directory = mkdtempDisposableSync(join(tmpdir(), 'leasehold-test-'));
  const reportFile = join(directory.path, 'report.json');
  const { status } = spawnSync(
    'vitest',
    [
      'run',
      ...projects.flatMap((project) => ['--project', project]),
      ...REPORTERS.map((reporter) => `--reporter=${reporter}`),
      '--reporter=json',
      `--outputFile.json=${reportFile}`,
      ...process.argv.slice(2),
    ],
    {
      stdio: 'inherit',
      shell: process.platform === 'win32',
      env: { ...process.env, LEASEHOLD_PROGRAM: join(DIST, 'cli/main.js') },
    },
  );
  const report = JSON.parse(readFileSync(reportFile, 'utf8')) as Report;
  const { numPassedTests, numFailedTests, numPendingTests, numFailedTestSuites } = report;
  const skipped = numPendingTests > 0 ? `, ${String(numPendingTests)} skipped` : '';
  console.log(`${String(numPassedTests)} passed, ${String(numFailedTests)} failed${skipped}`);
  return numPassedTests === 0 || numFailedTestSuites > 0 ? 1 : (status ?? 1);
}
