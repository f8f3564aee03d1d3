interface Released {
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
    build: ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json'],
    // Most of these files test features that this version lacks. `command-line` is redundant here, because the latest
    // released version has all commands of this version.
    without: ['served', 'jobs', 'modules', 'command-line', 'sidecar', 'handover'],
  },
  '22013ae2d0fb': {
    build: ['scripts/build.ts'],
    // This version has no sidecar. It also stores neither the previous leader of an election nor the clients of a lock
    // server, and `handover` tests those two records. `job-locks` starts a real API server, so it runs only for the
    // first version and for those with Pod locks.
    without: ['sidecar', 'handover', 'job-locks'],
  },
  b5bcb80423be: {
    build: ['scripts/build.ts'],
    without: ['job-locks'],
  },
  '0a7593e4966a': {
    build: ['scripts/build.ts'],
    without: [],
  },
  '8df0b695f229': {
    build: ['scripts/build.ts'],
    without: [],
  },
} as const satisfies Readonly<Record<string, Released>>;

export type Release = keyof typeof RELEASES;

export const COMMITS = Object.keys(RELEASES) as Release[];
