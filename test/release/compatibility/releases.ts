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
    // This release lacks the features that most of these files test. `command-line` is skipped because the latest
    // release has all commands of this one.
    without: ['served', 'jobs', 'modules', 'command-line', 'sidecar', 'handover'],
  },
  '22013ae2d0fb': {
    build: ['scripts/build.ts'],
    // This release has no sidecar. It also does not store what `handover` tests: the previous leader of an election,
    // and the clients of a lock server.
    without: ['sidecar', 'handover'],
  },
  b5bcb80423be: {
    build: ['scripts/build.ts'],
    without: [],
  },
} as const satisfies Readonly<Record<string, Released>>;

export type Release = keyof typeof RELEASES;

export const COMMITS = Object.keys(RELEASES) as Release[];
