import { LeaseholdError } from '../util/errors.ts';

/** The version of this package; a test compares it with package.json. */
export const VERSION = '0.2.0';

/** Major and minor version, as `engines` in package.json. */
export const MIN_NODE_VERSION = [22, 19] as const;

/** Checks for a feature instead of the version, because the Node versions that Bun and Deno report are unreliable. */
export function checkRuntime(): void {
  if ('withResolvers' in Promise) return;
  const message = `Node ${MIN_NODE_VERSION.join('.')} or later is needed, and this is ${process.version}`;
  throw new LeaseholdError('CONFIGURATION', message);
}
