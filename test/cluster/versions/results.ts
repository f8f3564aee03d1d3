import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Suite } from './suites.ts';

/** The result of one test suite on one combination of API server version and storage backend. */
export interface Result {
  /** The commit that was tested. */
  readonly commit: string;
  /** The package's major and minor version at that commit, such as `0.3`. */
  readonly leasehold: string;
  /** The version that the tested kube-apiserver reported. */
  readonly apiServer: string;
  readonly passed: number;
  /** The names of the failed tests. */
  readonly failed: readonly string[];
}

/** The latest results, keyed by API server version and storage backend, such as `1.36/etcd-3.5`. */
export type Results = Readonly<Record<string, Readonly<Partial<Record<Suite, Result>>>>>;

const path = join(import.meta.dirname, 'results.json');

export async function readResults(): Promise<Results> {
  return JSON.parse(await readFile(path, 'utf8')) as Results;
}

export async function writeResults(results: Results): Promise<void> {
  await writeFile(path, `${JSON.stringify(results, undefined, 2)}\n`);
}

/** Returns the commit under test, with `-dirty` appended if relevant files have uncommitted changes. */
export function testedCommit(): string {
  const { stdout } = git('rev-parse', '--short', 'HEAD');
  return hasChangedSince('HEAD') ? `${stdout.trim()}-dirty` : stdout.trim();
}

/** Whether the suite has passed, and the tested files have not changed since that run. */
export function isCurrent(result: Result | undefined): boolean {
  return result?.failed.length === 0 && !hasChangedSince(result.commit);
}

function hasChangedSince(commit: string): boolean {
  const tested = [
    ':/src',
    ':/deploy',
    ':/charts',
    ':/test',
    ':/harness',
    ':/package-lock.json',
    ':(top,exclude)test/cluster/versions',
  ];
  return git('diff', '--quiet', commit, '--', ...tested).status !== 0;
}

function git(...args: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync('git', args, { cwd: import.meta.dirname, encoding: 'utf8' });
}
