import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/**
 * Returns the hash of the commit that is built, with the suffix `-dirty` if tracked files differ from it. Returns an
 * empty string if the commit is unknown. `LEASEHOLD_BUILD_COMMIT` names it where there is no clone, as in the Dockerfile.
 */
export function currentCommit(): string {
  const given = process.env.LEASEHOLD_BUILD_COMMIT;
  if (given !== undefined) return given;
  // In a copy of the sources inside another repository, git would name that repository's commit.
  if (!existsSync(join(root, '.git'))) return '';
  const args = ['describe', '--always', '--dirty', '--abbrev=40', '--exclude=*'];
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : '';
}
