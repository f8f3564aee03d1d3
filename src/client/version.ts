import { LeaseholdError } from '../util/errors.ts';

/** The version of this package; a test compares it with package.json. */
export const VERSION = '0.2.0';

/** The oldest supported Node version, as major and minor number. It must match `engines` in package.json. */
export const MIN_NODE_VERSION = [22, 19] as const;

/**
 * Throws if the JavaScript runtime is too old. Tests for a feature instead of a version number, because Bun and Deno
 * report unreliable Node versions.
 */
export function checkRuntime(): void {
  if ('withResolvers' in Promise) return;
  const message = `Node ${MIN_NODE_VERSION.join('.')} or later is needed, and this is ${process.version}`;
  throw new LeaseholdError('CONFIGURATION', message);
}
