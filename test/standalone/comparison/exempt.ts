/** Public methods that no program has to call. */
interface Exemption {
  readonly methods: RegExp;
  readonly reason: string;
}

export const EXEMPT: readonly Exemption[] = [
  {
    methods: /Options\.|^(KubeConfigLike|EventLogger|testing\/(Clock|WatchSink))\./,
    reason: 'The application implements these, and the library calls them.',
  },
  {
    methods: /\[Symbol\.(asyncDispose|hasInstance)\]$/,
    reason: 'Programs call these by `await using` and `instanceof`.',
  },
  {
    methods: /^testing\/(connectToServer$|(ApiServer|ApiHandler|WatchAnswer)\.)/,
    reason: 'The embedded API server is compared with a real one, in test/cluster/conformance.',
  },
  {
    methods: /^(Lock|LockAll|Semaphore)\.tryRun$/,
    reason: 'The newest release does not have them. Add a program once a release does.',
  },
  {
    methods: /^testing\/TestProcess\.sleep$/,
    reason: 'The newest release does not have it. Add a program once a release does.',
  },
  {
    methods: /^nestjs\/WhileLeading$/,
    reason: 'The newest release does not have it. Add a program once a release does.',
  },
];

/** Returns a message for each uncalled method without an exemption, and for each exemption that is not needed. */
export function gapsOf(uncalled: readonly string[], exempt: readonly Exemption[]): string[] {
  const missing = uncalled.filter((name) => !exempt.some(({ methods }) => methods.test(name)));
  const unused = exempt.filter(({ methods }) => !uncalled.some((name) => methods.test(name)));
  return [
    ...missing.map(
      (name) =>
        `No program calls ${name}: add a call to programs/methods.ts, or a reason to exempt.ts.`,
    ),
    ...unused.map(
      ({ methods }) => `No uncalled method matches ${String(methods)}: remove it from exempt.ts.`,
    ),
  ];
}
