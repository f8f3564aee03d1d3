import { execFileSync } from 'node:child_process';

/** Returns the current commit for reports, with `-dirty` appended if there are uncommitted changes. */
export function commit(): string {
  try {
    const options = { cwd: import.meta.dirname, encoding: 'utf8', stdio: 'pipe' } as const;
    return execFileSync('git', ['describe', '--always', '--dirty'], options).trim();
  } catch {
    return 'unknown';
  }
}
