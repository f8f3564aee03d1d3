/** Where the checkout deliberately breaks programs of the last release. Empty the list after each release. */

export interface Break {
  /** The bold words that begin its upgrade step in CHANGELOG.md. */
  readonly step: string;
  /** Differences of `npm run compare`. `facts` matches the name of a fact, followed by ` rises` or ` falls`. */
  readonly compare?: readonly { readonly programs: RegExp; readonly facts: RegExp }[];
  /** Compile errors in `compatibility/types.test.ts`, and members that it must not compare, as `member Lock.run`. */
  readonly types?: readonly RegExp[];
  /** Commands, flags and exit codes that `compatibility/command-line.test.ts` misses. */
  readonly flags?: readonly RegExp[];
  /** Values and objects that `compatibility/chart.test.ts` misses. */
  readonly chart?: readonly RegExp[];
  /** Fields of the JSON of commands that `compatibility/records.test.ts` misses. */
  readonly json?: readonly RegExp[];
}

/** In a generated program, one hold that ends at another time shifts all that follows. It must still cause no violation. */
const ALL_BUT_VIOLATIONS = /^(?!violations)/;

export const BREAKS: readonly Break[] = [
  { step: 'First upgrade to 0.12.0.' },
  { step: 'Upgrade your language first.' },
  { step: 'Replace the auth providers `gcp` and `azure`.' },

  // The crash delay and the exit
  {
    step: 'An interrupted term or run ends at once, and its successor waits.',
    compare: [
      { programs: /rejects on its signal/, facts: /(\(ms\)|emits (close-waits|expired)) falls$/ },
      {
        programs: /^@LeaderOnly with @Locked ignores its signal, without its session, short-lived$/,
        facts: /\(ms\) falls$/,
      },
      {
        programs: /^generated callers .* of (election|job|shards)\.run.*with close/,
        facts: ALL_BUT_VIOLATIONS,
      },
    ],
  },
  {
    step: 'Nested locks get the crash delay too.',
    compare: [
      {
        programs: /^@Locked in an expiring @Locked rejects on its signal/,
        facts: /emits released, first at \(ms\) rises$/,
      },
      // In these samples, a reentrant call rejects after the enclosing callback's signal has aborted.
      {
        programs: /^generated callers (9|14|15|55|58|82|93|99) of (lock|write|lockAll)\.run/,
        facts: ALL_BUT_VIOLATIONS,
      },
      {
        programs: /^generated callers (56|81) of lockAll\.run/,
        facts: /^rival-b (emits waiting|sends (WATCH|PATCH) invoices).* rises$/,
      },
      // Each lock of the call counts its own delay.
      {
        programs: /^generated callers .* of lockAll\.run.*with (atMost|close)/,
        facts: /( emits (expired|granted)| sends (PUT|DELETE) \w+) (rises|falls)$/,
      },
    ],
  },
  { step: 'A new campaign resigns the term that a returned callback has kept.' },
  { step: 'Stuck work in a worker thread ends it by an uncaught error.' },

  // Shutdown
  { step: 'If your signal handler exits the process, await `close()` first.' },

  // The redlock adapter
  {
    step: 'Release locks of redlock before `quit()`.',
    compare: [{ programs: /^redlock\.acquire .*close/, facts: / sends (DELETE|PUT) / }],
  },
  {
    step: 'Expect calls of redlock to wait, and to name their cause.',
    compare: [{ programs: /redlock/, facts: ALL_BUT_VIOLATIONS }],
  },

  // Jobs
  { step: '`trigger({ tick })` refuses a tick that has succeeded.' },
  {
    step: 'Work that overruns `atMost` keeps its run.',
    compare: [
      {
        programs: /^(job\.run( with retries)?|@Scheduled( with @\w+)?) never ends, /,
        facts: ALL_BUT_VIOLATIONS,
      },
    ],
  },
  { step: 'One replica reports a tick that a run blocks.' },

  // Semaphores
  {
    step: 'Different numbers of permits share a semaphore.',
    compare: [
      {
        programs:
          /^(methods: a semaphore with another limit$|semaphore (without a resize|of a lock server) in a rollout of \{"permits")/,
        facts: ALL_BUT_VIOLATIONS,
      },
    ],
  },
  {
    step: 'A pause stops all callers.',
    compare: [
      { programs: /^methods: a paused semaphore with another limit$/, facts: ALL_BUT_VIOLATIONS },
    ],
  },

  // The sidecar and its clients
  { step: 'A Python leader must not return without a check of its term.' },
  { step: 'A Python leader that ignores a loss ends its process' },
  { step: 'Holds of the clients pass on later after an abort.' },
  { step: 'A Go leader must block while it leads.' },
  { step: 'A stuck Go leader ends its call.' },
  { step: 'A Java leader must check its term.' },
  { step: 'A stuck Java leader halts the JVM.' },
  { step: 'The fakes of Go and Java reject ambiguous schedules.' },

  // Commands
  { step: 'A command that SIGTERM ends keeps its lock for the crash delay.' },
  { step: 'A nested call for the same lock fails.' },
  { step: 'A fully redirected job ignores SIGHUP.' },
  { step: "A Pod's kubeconfig without a current context needs a choice." },

  // The chart and the fences
  { step: 'The chart rejects `leasehold.io/lock`.' },
  { step: 'Admission policies have no version labels.' },
  { step: 'Upgrade the kubectl plugin with the operator.' },
  { step: "PostgreSQL's fence lowers a server-wide idle limit of over an hour to a minute." },
];

/** Returns the findings of a compatibility test that no break explains. */
export function unlisted(
  kind: 'types' | 'flags' | 'chart' | 'json',
  findings: readonly string[],
): string[] {
  const patterns = BREAKS.flatMap((entry) => entry[kind] ?? []);
  return findings.filter((finding) => !patterns.some((pattern) => pattern.test(finding)));
}

/** Removes the fields of listed breaks, which name them by their path, such as `.holders.0.mode` or `watch.mode`. */
export function withoutBreaks(value: unknown, path = ''): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const kept = Object.entries(value)
    .filter(([key]) => unlisted('json', [`${path}.${key}`]).length > 0)
    .map(([key, field]) => [key, withoutBreaks(field, `${path}.${key}`)] as const);
  return Array.isArray(value) ? kept.map(([, field]) => field) : Object.fromEntries(kept);
}
