import { copyFile, cp, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DIST, buildIfChanged } from '../../support/built.ts';
import { findRelease, RELEASE_DIRECTORY } from '../../../harness/util/released-build.ts';
import { ROOT } from '../../../harness/util/root.ts';

/**
 * The directories of the released and the current version of the package. Each has the layout of an installed npm
 * package.
 */
export const PACKAGES = {
  released: RELEASE_DIRECTORY,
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

/** For vitest's `globalSetup`: builds the checkout, and the last release if it is not cached yet. */
export default async function setup(): Promise<void> {
  await Promise.all([buildCurrent(), findRelease()]);
}

async function buildCurrent(): Promise<void> {
  const directory = PACKAGES.current;
  await mkdir(directory, { recursive: true });
  await copyFile(join(ROOT, 'package.json'), join(directory, 'package.json'));
  await buildIfChanged();
  await rm(join(directory, 'dist'), { recursive: true, force: true });
  await cp(DIST, join(directory, 'dist'), { recursive: true });
}
