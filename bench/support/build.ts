import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

/** Builds the package from the current sources, for benchmarks that measure the built program. */
export function build(): void {
  const options = { cwd: join(import.meta.dirname, '../..'), stdio: 'inherit' } as const;
  execFileSync('node', ['scripts/build.ts'], options);
}
