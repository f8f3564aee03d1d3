interface Released {
  /** What compiles it, after `npm ci`. */
  readonly build: readonly string[];
  /** Tests that it does not need. */
  readonly without: readonly string[];
}

/** What counts as released, by commit: everything that was written for it has to work with this checkout. */
export const RELEASES = {
  ecec1ab33d83: {
    build: ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json'],
    // It has none of these features, and the latest release has all of its commands.
    without: ['served', 'jobs', 'modules', 'command-line', 'sidecar', 'handover'],
  },
  '22013ae2d0fb': {
    build: ['scripts/build.ts'],
    // It has no sidecar, and stores neither last terms nor clients for a crash.
    without: ['sidecar', 'handover'],
  },
  b5bcb80423be: {
    build: ['scripts/build.ts'],
    without: [],
  },
} as const satisfies Readonly<Record<string, Released>>;

export type Release = keyof typeof RELEASES;

export const COMMITS = Object.keys(RELEASES) as Release[];
