import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The paths of the helper programs that CLI commands spawn. */
export const SUPERVISE = locate('../supervisor/supervise.ts', 'supervise.js');
export const WATCHDOG = locate('../supervisor/watchdog/watchdog.ts', 'watchdog.js');

/** The path of a module that is loaded on demand by synchronous code. */
export const UNICODE_WIDTH = locate('output/unicode-width.ts', 'unicode-width.js');

/** The directory of the dashboard's static files. When run from source, the CLI uses the files of the last build. */
export const PAGE = locate('../../dist/cli/page', 'page');

/**
 * Resolves a path relative to this module. Uses `inSources` when running from `src`, and `inPackage` when running from
 * the bundle in `dist/cli`.
 */
function locate(inSources: string, inPackage: string): string {
  const path = extname(import.meta.url) === '.ts' ? inSources : inPackage;
  return fileURLToPath(new URL(path, import.meta.url));
}
