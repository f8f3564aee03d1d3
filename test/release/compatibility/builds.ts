import { copyFile, cp, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DIST, buildIfChanged } from '../../support/built.ts';
import { directoryOf, findRelease } from '../../../harness/util/released-build.ts';
import { COMMITS, RELEASES, TESTED_COMMITS, type Release } from '../../../harness/util/releases.ts';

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

/** For vitest's `globalSetup`: builds the current checkout, and each released commit that is not cached yet. */
export default async function setup(): Promise<void> {
  // Build only once. Each vitest project loads its own copy of this module in the same process. The flag is therefore
  // an environment variable, which all copies share.
  if (process.env.LEASEHOLD_BUILT !== undefined) return;
  process.env.LEASEHOLD_BUILT = PACKAGES.current;
  await Promise.all([buildCurrent(), findReleased()]);
}

export { directoryOf };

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
  for (const commit of TESTED_COMMITS) await findRelease(commit, RELEASES[commit].build);
}
