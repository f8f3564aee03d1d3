import { execFileSync } from 'node:child_process';
import { mkdir, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { buildIfChanged, DIST } from '../../support/built.ts';

/** Creates a project with `npm init`, and links the build of this checkout into it as if it were installed. */
export async function createProject(directory: string): Promise<void> {
  execFileSync('npm', ['init', '--yes'], { cwd: directory });
  await buildIfChanged();
  await mkdir(join(directory, 'node_modules/.bin'), { recursive: true });
  await symlink(resolve('.'), join(directory, 'node_modules/leasehold'));
  await symlink(join(DIST, 'cli/main.js'), join(directory, 'node_modules/.bin/leasehold'));
}
