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
export const ALL_BUT_VIOLATIONS = /^(?!violations)/;

export const BREAKS: readonly Break[] = [
  { step: 'First upgrade to 0.11.0.' },

  // Arguments, names and telemetry
  { step: 'Unknown options and stray arguments throw.' },
  {
    step: 'Second names are gone.',
    types: [
      /^member (Leasehold\.once|ConnectOptions\.releaseOnSigterm|Held(All)?\.extend)$/,
      /no exported member (named )?'(OnceOptions|ApiServerState)'/,
      /Type '"session-revived"' does not satisfy/,
    ],
  },
  {
    step: 'The JSON of commands has no `fence` in holders and changes.',
    json: [/\.holders\.\d+\.fence$/, /^watch\.fence$/],
  },
  { step: 'The SBOM has one name.' },
  { step: 'A name cannot end with a line break.' },
  { step: "The library's metrics have no lock names." },
  { step: 'Development tokens come from the clock.' },

  // Adapters
  {
    step: "A redlock outlasts its holder's session.",
    compare: [
      {
        programs: /^redlock\.acquire .*(dead rival|rival that crashes)/,
        facts: /(close resolves|close-recovers).* rises/,
      },
    ],
  },
  {
    step: 'A callback cannot return a cold Observable.',
    compare: [
      {
        programs: /returns an Observable/,
        facts: /call (returns a value falls|fails with INVALID_ARGUMENT rises)/,
      },
      { programs: /^all programs$/, facts: /has returned an Observable.* falls/ },
    ],
  },
  { step: 'NestJS rejects work that would be lost or doubled.' },

  // Holds, elections and shards
  { step: 'A signal waits for `release()`.' },
  {
    step: 'The `atMost` of a lock has a grace period.',
    compare: [
      {
        programs:
          /^(lock\.run with atMost|@Locked in an expiring @Locked) (ignores its signal|never ends)/,
        facts: /^self (emits (released|lost|session-lost|api-trouble)|sends GET (x|outer))\b/,
      },
      // A short-lived process closes during the grace period.
      {
        programs:
          /^(lock\.run with atMost|@Locked in an expiring @Locked) (ignores its signal|never ends).*short-lived$/,
        facts: /^self (emits session-ended,|last close resolves,|sends (DELETE|PUT) )/,
      },
      {
        programs: /^generated callers \d+ of (lock|write|lockAll|semaphore)\.run.*with atMost/,
        facts: ALL_BUT_VIOLATIONS,
      },
    ],
  },
  {
    step: 'Stuck work ends the process.',
    compare: [
      {
        programs:
          /^(election\.run|shards\.run|@LeaderOnly( with @Locked)?|@Scheduled with @LeaderOnly) never ends, (in an outage|paused|without its session)/,
        facts: /^self (emits exiting rises|.* falls)$/,
      },
      {
        programs: /^job\.tryRun never ends/,
        facts: /^self (emits (exiting|session-lost) rises|.* falls)$/,
      },
      {
        programs: /^job\.run with retries never ends, (in an outage|paused|without its session)/,
        facts: /^self (emits exiting rises|.* falls)$/,
      },
    ],
  },
  { step: 'The callback of an election must not return early.', types: [/leader-returned/] },

  {
    step: 'Permits pass within a process.',
    compare: [
      {
        programs: /^generated callers (17|30|59) of semaphore\.run.*in one process$/,
        facts: ALL_BUT_VIOLATIONS,
      },
    ],
  },

  // Jobs
  {
    step: 'A job catches up on its latest missed tick.',
    compare: [
      // Each of these programs has ticks that fall due during a run, and a further run shifts all later ones.
      { programs: /^generated callers \d+ of job\.run/, facts: /( sends | emits |\.run )/ },
      { programs: /^frequent job after /, facts: /(emits tick-missed|sends (GET|WATCH) holder)/ },
      {
        programs: /^job in a rollout of \{"every"/,
        facts: /^replica.*(tick-missed falls| rises)$/,
      },
    ],
  },
  { step: 'Fixed times run once when the clocks change.' },
  { step: 'A job stores only the name and code of its error.' },
  { step: 'Numbers that look like seconds need a unit.' },
  { step: 'Ambiguous schedules are rejected.' },

  // The crash delay
  { step: 'A successor waits 3 s after a crash.' },
  {
    step: 'An aborted callback that rejects keeps its hold for 3 s.',
    compare: [
      { programs: /rejects on its signal/, facts: /(\(ms\)|emits (close-waits|expired)) rises/ },
      // The outer method expires, and rejects with the error of its cleanup.
      {
        programs: /^@Locked as a cleanup /,
        facts: /^(self|rival) (emits|sends|call fails|(last )?close resolves,) /,
      },
      {
        programs:
          /^(@LeaderOnly with @Locked ignores its signal, without its session|generated callers 59 of shards\.run)/,
        facts: /\(ms\) rises$/,
      },
      { programs: /^generated callers .*with close/, facts: ALL_BUT_VIOLATIONS },
    ],
  },

  // The sidecar, its clients and the fences
  { step: 'Durations for the sidecar need a unit.' },
  { step: 'Ids for the sidecar need 16 characters.' },
  { step: '`leasehold_run` exits with 79 after every loss.' },
  { step: 'The single file for Java is gone.' },
  { step: 'Go has no function `Lock`.' },
  { step: 'Go refuses durations below a millisecond.' },
  { step: "Python's `leasehold.lock()` is `Client().lock()`." },
  { step: "Python's `current()` raises `LockLost` after a failed block." },
  { step: 'An unfinished future as a result is an error.' },
  { step: 'In Python, a number is always seconds.' },
  { step: 'Replace your copies of `unless_held`.' },
  { step: 'In Python, the last block releases.' },
  { step: "Go and Java store only the type of a job's error." },
  { step: 'ShedLock keeps its lock until the task and its transaction have ended.' },
  { step: 'PostgreSQL ends a fenced transaction that idles for a minute.' },
  { step: 'A first install of the PostgreSQL fence grants nothing to PUBLIC.' },
  { step: 'The Redis fence requires its declared key in the command.' },

  // Kubeconfigs and command lines
  { step: 'A kubeconfig has at most 10 MiB.' },
  { step: 'Choose between a Pod and its kubeconfig.' },
  { step: 'Name the namespace if the token has no such file.' },
  { step: 'In a Pod, commands that show or repair follow the kubeconfig.' },
  { step: 'Ambiguous command lines exit with 64.' },
  { step: '`exec` and `reserve` have a TTL of 5 minutes.' },
  { step: '`reserve` exits with 79 if its session expires.' },
  { step: 'Commands refuse invisible characters.' },

  // Commands under a lock
  { step: 'SIGTERM goes to the command first.' },
  { step: "A lost lock ends the command's daemons." },
  { step: '`run` ends the children of a dead application.' },
  { step: 'Commands die of SIGINT.' },
  { step: 'Without `/proc`, a prompt on `/dev/tty` needs `ps`.' },

  // The chart
  {
    step: 'Pod locks and Job locks are on by default.',
    chart: [/^values\.operator\.(pod|job)Locks has the default true$/],
  },
  { step: 'The default chart needs Kubernetes 1.30 and cluster-wide rights.' },
  { step: 'A labelled Pod needs its scheduling gate in all namespaces.' },
  { step: 'Misplaced and mistyped labels are rejected.' },
  { step: '`deploy/limit-writes` is part of `deploy`.' },

  // Diagnosis
  {
    step: '`status().state` is the word that `ls` shows.',
    compare: [
      {
        programs: /^methods: a job$/,
        facts: /status is ."state":"(idle".* falls|paused".* rises)/,
      },
    ],
  },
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
