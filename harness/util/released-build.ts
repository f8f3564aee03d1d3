import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheRoot } from '../cluster/binaries.ts';
import { RELEASE } from './releases.ts';
import { ROOT } from './root.ts';

const run = promisify(execFile);

/** Thrown if a released version cannot be built. The message explains what is missing and how to fix the problem. */
export class ReleasedUnavailableError extends Error {}

/** Where {@link findRelease} puts the built package of the last release. */
export const RELEASE_DIRECTORY = join(cacheRoot(), `released-${RELEASE.commit}`);

/**
 * Returns the directory of the last release's package, and builds it if it is not in the cache.
 *
 * @throws ReleasedUnavailableError
 */
export async function findRelease(): Promise<string> {
  if (!existsSync(RELEASE_DIRECTORY)) await buildRelease();
  return RELEASE_DIRECTORY;
}

/**
 * Builds in a temporary directory, and then renames the directory. An interrupted build is therefore never mistaken for
 * a complete build.
 */
async function buildRelease(): Promise<void> {
  process.stderr.write(`building the release ${RELEASE.version} once, about half a minute\n`);
  await mkdir(cacheRoot(), { recursive: true });
  const directory = await mkdtemp(`${RELEASE_DIRECTORY}-`);
  try {
    await extract(RELEASE.commit, directory);
    await npm(directory, 'ci', '--prefer-offline');
    await node(directory, 'scripts/build.ts');
    await npm(directory, 'prune', '--omit=dev');
    await rename(directory, RELEASE_DIRECTORY).catch((error: unknown) => {
      // Ignore the error if a concurrent test run has already created the target directory.
      if (!existsSync(RELEASE_DIRECTORY)) throw error;
    });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Writes the files of a commit into an existing directory. */
export async function extract(commit: string, directory: string): Promise<void> {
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
