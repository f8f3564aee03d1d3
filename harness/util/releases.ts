interface Released {
  /** The version in its package.json. */
  readonly version: string;
  /** The arguments for `node` that build this version after `npm ci`. */
  readonly build: readonly string[];
  /** The test files to skip for this version. */
  readonly without: readonly string[];
}

/**
 * The released versions, by commit. A program that was written for any released version must also work with the current
 * code.
 */
export const RELEASES = {
  ecec1ab33d83: {
    version: '0.1.0',
    build: ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json'],
    // Most of these files test features that this version lacks. `command-line` is redundant here, because the latest
    // released version has all commands of this version.
    without: ['served', 'jobs', 'modules', 'command-line', 'sidecar', 'handover', 'limit-writes'],
  },
  '22013ae2d0fb': {
    version: '0.1.0',
    build: ['scripts/build.ts'],
    // This version has no sidecar. It also stores neither the previous leader of an election nor the clients of a lock
    // server, and `handover` tests those two records. `job-locks` starts a real API server, so it runs only for the
    // first version and for those with Pod locks.
    without: ['sidecar', 'handover', 'job-locks', 'limit-writes'],
  },
  b5bcb80423be: {
    version: '0.2.0',
    build: ['scripts/build.ts'],
    // `limit-writes` needs Pod locks.
    without: ['job-locks', 'limit-writes'],
  },
  '0a7593e4966a': {
    version: '0.2.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  '8df0b695f229': {
    version: '0.3.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  ae1e30f1a704: {
    version: '0.4.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  '351b9b4ef85a': {
    version: '0.5.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  c2038838d399: {
    version: '0.6.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  ac67dd7e1b8c: {
    version: '0.7.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  '7759c54efa6d': {
    version: '0.8.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  f0de2015424f: {
    version: '0.9.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  c7ad11a91b27: {
    version: '0.10.0',
    build: ['scripts/build.ts'],
    without: [],
  },
  '2d5b1d578ffd': {
    version: '0.11.0',
    build: ['scripts/build.ts'],
    without: [],
  },
} as const satisfies Readonly<Record<string, Released>>;

export type Release = keyof typeof RELEASES;

export const COMMITS = Object.keys(RELEASES) as Release[];

/** Returns the last released commit of a version such as `0.5.0`. */
export function commitOf(version: string): Release | undefined {
  return COMMITS.findLast((commit) => RELEASES[commit].version === version);
}

/** The releases that this run builds and tests. The tiers of CI divide them by `LEASEHOLD_RELEASES`. */
export const TESTED_COMMITS = select(process.env.LEASEHOLD_RELEASES ?? 'newest');

function select(which: string): readonly Release[] {
  if (which === 'all') return COMMITS;
  if (which === 'newest') return COMMITS.slice(-1);
  if (which === 'older') return COMMITS.slice(0, -1);
  throw new Error(`LEASEHOLD_RELEASES must be all, newest or older, and is "${which}"`);
}
