import { existsSync } from 'node:fs';
import { delimiter, join, sep } from 'node:path';

/**
 * Whether the program is installed only in a project's `node_modules`. The user's shell then cannot find the program by
 * name.
 */
export function isLocal(program: string, env: NodeJS.ProcessEnv): boolean {
  if (!program.includes(`${sep}node_modules${sep}`)) return false;
  const projectBin = join('node_modules', '.bin');
  // A package manager such as npm adds `node_modules/.bin` to the PATH of the programs that it starts. The user's shell
  // does not have that PATH entry. So ignore the entry if a package manager started this process. Otherwise trust the
  // entry, because a container image may have set it permanently.
  const isRunByPackageManager = env.npm_config_user_agent !== undefined;
  return !(env.PATH ?? '')
    .split(delimiter)
    .some(
      (path) =>
        !(isRunByPackageManager && path.endsWith(projectBin)) &&
        existsSync(join(path, 'leasehold')),
    );
}
