import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open, readFile, rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { ClusterProcessError } from '../../../harness/cluster/errors.ts';
import { VERSION } from '../../../src/client/version.ts';
import { REPORTERS } from '../../support/reporters.ts';
import type { Pair } from '../../../harness/cluster/version-pairs.ts';
import { versionOf } from './programs.ts';
import { type Result, testedCommit } from './results.ts';
import { ROOT } from '../../../harness/util/root.ts';

/** The version of leasehold under which results are recorded. */
export const MINOR_VERSION = VERSION.replace(/\.\d+$/, '');

/** The suites that depend on the API server or its storage, fastest first. */
export const SUITES = ['pod-locks', 'conformance', 'guard', 'real'] as const;

/** The folders and files with the tests of each suite. */
export const FOLDERS: Readonly<Record<Suite, readonly string[]>> = {
  'pod-locks': [
    'test/cluster/chart/pod-locks/',
    'test/cluster/chart/limit-writes/',
    'test/cluster/guard/pod-locks.test.ts',
  ],
  conformance: ['test/cluster/conformance/'],
  guard: ['test/cluster/guard/'],
  real: ['test/cluster/api/', 'test/integration/'],
};

/** The tests in these folders that do not depend on the version of the API server. */
const EXCLUDED = ['**/*.embedded.*', 'test/integration/{demo,examples,signals}/**'];

export type Suite = (typeof SUITES)[number];

/** Whether a suite can run on a pair. The guard and Pod locks need the admission policies of Kubernetes 1.30. */
export function isSupported(suite: Suite, { kubernetes }: Pair): boolean {
  return !kubernetes.startsWith('1.29.') || (suite !== 'guard' && suite !== 'pod-locks');
}

/** The fields of vitest's JSON report that this file uses. */
export interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly assertionResults: readonly { readonly fullName: string; readonly status: string }[];
  }[];
}

/**
 * Runs a test suite against one API server version and storage backend, whose binaries are in the directory `assets`.
 *
 * @param log - the file that receives the suite's output
 */
export async function runSuite(
  suite: Suite,
  pair: Pair,
  assets: string,
  log: string,
): Promise<Result> {
  const commit = testedCommit();
  const report = `${log}.json`;
  // If vitest crashes, the report of an earlier run must not count as its result.
  await rm(report, { force: true });
  const output = await open(log, 'w');
  const { LEASEHOLD_TEST_CLUSTER: _, ...environment } = process.env;
  const vitest = spawn(
    'vitest',
    [
      ...['run', '--project', 'cluster*'],
      ...[...REPORTERS, 'json'].map((reporter) => `--reporter=${reporter}`),
      ...EXCLUDED.map((pattern) => `--exclude=${pattern}`),
      ...[`--outputFile.json=${report}`, ...FOLDERS[suite]],
    ],
    {
      cwd: ROOT,
      env: {
        ...environment,
        KUBEBUILDER_ASSETS: assets,
        LEASEHOLD_TEST_POLICIES: String(isSupported('guard', pair)),
        // For example, `etcd-3.5` for the pair `1.36/etcd-3.5`.
        LEASEHOLD_TEST_STORAGE: pair.name.split('/')[1],
      },
      stdio: ['ignore', output.fd, output.fd],
    },
  );
  await once(vitest, 'close');
  await output.close();
  const found = outcomeOf(JSON.parse(await readFile(report, 'utf8')) as Report);
  if (found.passed === 0 && found.failed.length === 0) {
    throw new ClusterProcessError(`suite ${suite} did not start on ${pair.name}; see ${log}`);
  }
  return {
    ...found,
    commit,
    leasehold: MINOR_VERSION,
    apiServer: versionOf(join(assets, 'kube-apiserver')),
  };
}

/** Extracts the number of passed tests and the names of the failed tests from a report. */
export function outcomeOf({ testResults }: Report): Pick<Result, 'passed' | 'failed'> {
  const tests = testResults.flatMap(({ assertionResults }) => assertionResults);
  const failed = tests.filter(({ status }) => status === 'failed');
  // A test file can fail although none of its tests failed. That happens if the file cannot be loaded, or if its setup
  // fails.
  const files = testResults.filter(
    (file) =>
      file.status === 'failed' && !file.assertionResults.some(({ status }) => status === 'failed'),
  );
  return {
    passed: tests.filter(({ status }) => status === 'passed').length,
    failed: [
      ...failed.map(({ fullName }) => fullName),
      ...files.map(({ name }) => relative(ROOT, name)),
    ],
  };
}
