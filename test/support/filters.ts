import { globSync } from 'node:fs';
import { join } from 'node:path';
import { parseCLI } from 'vitest/node';
import { ROOT } from '../../harness/util/root.ts';

/**
 * Returns the file filters among Vitest's arguments that match no test file. Vitest fails only if none of them matches,
 * so a file that was moved would drop out of a selection in silence.
 */
export function unmatchedFilters(args: readonly string[]): string[] {
  const files = globSync(join(ROOT, 'test/**/*.test.ts')).map((file) => file.toLowerCase());
  return parseCLI(['vitest', 'run', ...args], { allowUnknownOptions: true }).filter.filter(
    (filter) => {
      // A filter may start with `./`, and end with a line number.
      const part = join(filter.replace(/:\d+$/, '')).toLowerCase();
      return !files.some((file) => file.includes(part));
    },
  );
}
