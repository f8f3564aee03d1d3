/**
 * The oldest versions of Bun and Deno that pass `test/cluster/hosts/runtimes.test.ts`. Older versions have the Node
 * modules that leasehold uses, but with defects, so a test for features cannot detect them.
 */
export const MIN_VERSIONS = { bun: '1.4.0', deno: '2.8.0' } as const;

export type Runtime = keyof typeof MIN_VERSIONS;

const NAMES = { bun: 'Bun', deno: 'Deno' } as const;

/** Returns a warning if `versions`, as in `process.versions`, are those of an unsupported Bun or Deno. */
export function runtimeWarning(versions: NodeJS.Dict<string>): string | undefined {
  const runtime = versions.bun === undefined ? 'deno' : 'bun';
  const version = versions[runtime];
  const oldest = MIN_VERSIONS[runtime];
  if (version === undefined || !isOlder(version, oldest)) return undefined;
  const name = NAMES[runtime];
  return `${name} ${version} is not supported, and requests may fail or hang on it: upgrade to ${name} ${oldest} or later`;
}

function isOlder(version: string, other: string): boolean {
  return version.localeCompare(other, 'en', { numeric: true }) < 0;
}
