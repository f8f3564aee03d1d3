interface Released {
  /** The arguments for `node` that build the release after `npm ci`. */
  readonly build: readonly string[];
  /** The test files to skip for this release. */
  readonly without: readonly string[];
}

/** The released versions, by commit. Every program written for one of them must work with this checkout. */
export const RELEASES = {
  ecec1ab33d83: {
    build: ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json'],
    // This release lacks these features, and the latest release already covers all of its commands.
    without: ['served', 'jobs', 'modules', 'command-line', 'sidecar', 'handover'],
  },
  '22013ae2d0fb': {
    build: ['scripts/build.ts'],
    // This release has no sidecar, and stores neither the last term nor the client list for crash recovery.
    without: ['sidecar', 'handover'],
  },
  b5bcb80423be: {
    build: ['scripts/build.ts'],
    without: [],
  },
} as const satisfies Readonly<Record<string, Released>>;

export type Release = keyof typeof RELEASES;

export const COMMITS = Object.keys(RELEASES) as Release[];
