/**
 * npm packages that only one example or a few tests need, and that `npm ci` therefore leaves out. Each folder beside
 * this file locks one set of them.
 */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { copyFileSync, existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheRoot } from '../cluster/binaries.ts';

export type PackageSet =
  | 'jsdom'
  | 'nest-11'
  | 'nest-12'
  | 'node-elector'
  | 'old-client-node'
  | 'open-telemetry'
  | 'pm2'
  | 'prisma'
  | 'redlock-users'
  | 'rollouts';

/** Makes the directory an npm project that depends on the locked versions of a set. */
export function copyManifests(set: PackageSet, directory: string): void {
  for (const file of ['package.json', 'package-lock.json']) {
    copyFileSync(join(import.meta.dirname, set, file), join(directory, file));
  }
}

/** Returns the directory of an npm project that has the set, and installs it if it is not in the cache. */
export async function findPackages(set: PackageSet): Promise<string> {
  const lockfile = await readFile(join(import.meta.dirname, set, 'package-lock.json'));
  const project = join(cacheRoot(), `${set}-${hash('sha256', lockfile).slice(0, 16)}`);
  if (!existsSync(project)) await install(set, project);
  return project;
}

/** Installs in a temporary directory, so that an interrupted installation is never mistaken for a complete one. */
async function install(set: PackageSet, project: string): Promise<void> {
  console.log(`installing ${set} once, into ${cacheRoot()}`);
  await mkdir(cacheRoot(), { recursive: true });
  const cwd = await mkdtemp(`${project}-`);
  try {
    copyManifests(set, cwd);
    await promisify(execFile)('npm', ['ci', '--ignore-scripts', '--no-audit'], { cwd });
    await rename(cwd, project).catch((error: unknown) => {
      // A concurrent run may have installed the same set.
      if (!existsSync(project)) throw error;
    });
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
