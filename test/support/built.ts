import { execFile } from 'node:child_process';
import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../../harness/util/root.ts';

/** The inputs of the build. */
const SOURCES = [
  'src/**',
  'scripts/{build.ts,page.ts,tsconfig.declarations.json}',
  'package-lock.json',
];

/** The output directory of the build. */
export const DIST = join(ROOT, 'dist');

/** Builds the package, unless nothing has changed since the last build. */
export async function buildIfChanged(): Promise<void> {
  const built = modifiedAt(join(DIST, 'package.json'));
  const files = globSync(SOURCES, { cwd: ROOT });
  if (files.every((file) => modifiedAt(join(ROOT, file)) < built)) return;
  try {
    await promisify(execFile)(process.execPath, ['scripts/build.ts'], { cwd: ROOT });
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    throw new Error(`this checkout does not build:\n${stdout}${stderr}`, { cause: error });
  }
}

/** Returns a file's modification time, or 0 if the file does not exist. */
function modifiedAt(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
