import { execFile } from 'node:child_process';
import { copyFile, cp, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { DIST, buildIfChanged } from '../../support/built.ts';
import { cacheRoot } from '../../../harness/cluster/binaries.ts';
import { COMMITS, RELEASES, TESTED_COMMITS, type Release } from './releases.ts';

const run = promisify(execFile);

const ROOT = join(import.meta.dirname, '../../..');

/**
 * The released commit to test against. Each released commit has its own vitest project, which sets `LEASEHOLD_RELEASE`.
 */
export const RELEASE = (process.env.LEASEHOLD_RELEASE ?? TESTED_COMMITS[0]) as Release;

/** Whether a release, by default the one under test, is this commit or a later one. */
export function isSince(commit: Release, release: Release = RELEASE): boolean {
  return COMMITS.indexOf(release) >= COMMITS.indexOf(commit);
}

/**
 * The directories of the released and the current version of the package. Each has the layout of an installed npm
 * package.
 */
export const PACKAGES = {
  released: directoryOf(RELEASE),
  current: join(ROOT, 'node_modules/.cache/leasehold-current'),
} as const;

export type Version = keyof typeof PACKAGES;

export const VERSIONS = ['released', 'current'] as const satisfies readonly Version[];
/**
 * The pairs (released, current) and (current, released). Tests with two different roles use them to run each version in
 * each role.
 */
export const BOTH_WAYS = [
  ['released', 'current'],
  ['current', 'released'],
] as const;

/** Thrown if a released version cannot be built. The message explains what is missing and how to fix the problem. */
export class ReleasedUnavailableError extends Error {}

/** For vitest's `globalSetup`: builds the current checkout, and each released commit that is not cached yet. */
export default async function setup(): Promise<void> {
  // Build only once. Each vitest project loads its own copy of this module in the same process. The flag is therefore
  // an environment variable, which all copies share.
  if (process.env.LEASEHOLD_BUILT !== undefined) return;
  process.env.LEASEHOLD_BUILT = PACKAGES.current;
  await Promise.all([buildCurrent(), findReleased()]);
}

export function directoryOf(commit: Release): string {
  return join(cacheRoot(), `released-${commit}`);
}

async function buildCurrent(): Promise<void> {
  const directory = PACKAGES.current;
  await mkdir(directory, { recursive: true });
  await copyFile(join(ROOT, 'package.json'), join(directory, 'package.json'));
  await buildIfChanged();
  await rm(join(directory, 'dist'), { recursive: true, force: true });
  await cp(DIST, join(directory, 'dist'), { recursive: true });
}

/**
 * Builds the released versions that are not in the cache yet.
 *
 * @throws ReleasedUnavailableError
 */
export async function findReleased(): Promise<void> {
  for (const commit of TESTED_COMMITS) {
    if (!existsSync(directoryOf(commit))) await buildReleased(commit);
  }
}

/**
 * Builds in a temporary directory, and then renames the directory. An interrupted build is therefore never mistaken for
 * a complete build.
 */
async function buildReleased(commit: Release): Promise<void> {
  process.stderr.write(`building the released version ${commit} once, about half a minute\n`);
  await mkdir(cacheRoot(), { recursive: true });
  const final = directoryOf(commit);
  const directory = await mkdtemp(`${final}-`);
  try {
    await extract(commit, directory);
    await npm(directory, 'ci', '--prefer-offline');
    await node(directory, ...RELEASES[commit].build);
    await npm(directory, 'prune', '--omit=dev');
    await rename(directory, final).catch((error: unknown) => {
      // Ignore the error if a concurrent test run has already created the target directory.
      if (!existsSync(final)) throw error;
    });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function extract(commit: Release, directory: string): Promise<void> {
  const archive = join(directory, 'archive.tar');
  try {
    await run('git', ['archive', '--output', archive, commit], { cwd: ROOT });
  } catch (cause) {
    throw new ReleasedUnavailableError(
      `this clone does not have commit ${commit}. Run \`git fetch --unshallow\`, or clone ` +
        'the project with its whole history.',
      { cause },
    );
  }
  await run('tar', ['-xf', archive, '-C', directory]);
  await rm(archive);
}

async function npm(cwd: string, ...args: readonly string[]): Promise<void> {
  try {
    await run('npm', [...args, '--ignore-scripts'], { cwd, shell: process.platform === 'win32' });
  } catch (error) {
    const { stderr = '' } = error as { stderr?: string };
    throw new ReleasedUnavailableError(
      `its dependencies cannot be installed (npm ${args.join(' ')}):\n${stderr.slice(-2_000)}`,
      { cause: error },
    );
  }
}

async function node(cwd: string, ...args: readonly string[]): Promise<void> {
  try {
    await run(process.execPath, args, { cwd });
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    throw new Error(`${cwd} does not compile:\n${stdout}${stderr}`, { cause: error });
  }
}
