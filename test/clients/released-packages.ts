/** Copies of the newest release's client packages, with their tests and the scripts that run them. */
import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { RELEASE } from '../../harness/util/releases.ts';

const run = promisify(execFile);
const ROOT = join(import.meta.dirname, '../..');
/** The files that users get. All other files of a package are its tests, its README and its build settings. */
const SOURCES = [
  'clients/python/leasehold',
  'clients/go/**/!(*_test).go',
  'clients/java/*/src/main',
  'clients/java/Leasehold.java',
];
const PYTHON_PROGRAMS = 'clients/python/tests/programs.py';
/** This test helper inspects the stacks of the package's threads, so it must be of the same version as the sources. */
const THREAD_PROBE = /^def a_thread_awaits_a_response\(\):\n(?: {4}.*\n)+/m;

/** Extracts the released packages into a new directory, which then has the layout of a checkout. */
export async function extractReleased(directory: string): Promise<void> {
  await mkdir(directory);
  const archive = join(directory, 'archive.tar');
  const paths = ['clients', 'harness/clients'];
  await run('git', ['archive', '--output', archive, RELEASE.commit, ...paths], { cwd: ROOT });
  await run('tar', ['-xf', archive, '-C', directory]);
}

/** Replaces the sources in a directory of {@link extractReleased} with those of this checkout. */
export async function useCurrentSources(directory: string): Promise<void> {
  for (const path of globSync(SOURCES, { cwd: directory })) {
    await rm(join(directory, path), { recursive: true });
  }
  for (const path of globSync(SOURCES, { cwd: ROOT })) {
    await cp(join(ROOT, path), join(directory, path), { recursive: true });
  }
  const [probe] = THREAD_PROBE.exec(await readFile(join(ROOT, PYTHON_PROGRAMS), 'utf8')) ?? [];
  if (probe === undefined) throw new Error(`${PYTHON_PROGRAMS} lacks ${String(THREAD_PROBE)}`);
  const programs = join(directory, PYTHON_PROGRAMS);
  const released = await readFile(programs, 'utf8');
  await writeFile(
    programs,
    released.replace(THREAD_PROBE, () => probe),
  );
}
