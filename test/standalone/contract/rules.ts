/**
 * The rules of `run`, at every entry point. `rules.test.ts` fails if a cell is undecided, and
 * `test/clients/rules.test.ts` runs the scenarios.
 */

/** What protects the work: a lock, a permit of a semaphore, a leader's term, or the run of a job. */
export type Kind = 'lock' | 'permit' | 'term' | 'run';

const ALL_KINDS = ['lock', 'permit', 'term', 'run'] as const;

/** The kinds that each entry point offers. */
const ENTRY_POINTS = {
  run: ALL_KINDS,
  acquire: ['lock', 'permit', 'term'],
  'lock server': ['lock', 'permit'],
  NestJS: ['lock', 'term', 'run'],
  redlock: ['lock'],
  exec: ['lock', 'permit'],
  elect: ['term'],
  bash: ['lock', 'permit'],
  HTTP: ALL_KINDS,
  '/leader': ['term'],
  python: ALL_KINDS,
  'python asyncio': ALL_KINDS,
  go: ALL_KINDS,
  java: ALL_KINDS,
  ShedLock: ['lock'],
} as const satisfies Record<string, readonly Kind[]>;

export type EntryPoint = keyof typeof ENTRY_POINTS;
/** A column is one kind at one entry point. The entry point alone stands for all its kinds. */
type Column = EntryPoint | `${EntryPoint}: ${Kind}`;

/** Words of the manual that state the limit, or the title of a test that has a scenario of its own. */
interface Quote {
  readonly is: 'limit' | 'test';
  readonly file: string;
  readonly text: string;
}

interface Rule {
  readonly kinds: readonly Kind[];
  /** Whether the scenario waits for a TTL, so that only the full tier runs it. */
  readonly isSlow?: boolean;
  /** The entry points that pass the rule's scenario. */
  readonly passes: readonly EntryPoint[];
  /** The other cells. They take precedence. */
  readonly others: Partial<Record<Column, Quote>>;
}

const limit = (file: string, text: string): Quote => ({ is: 'limit', file, text });
const guide = (page: string, text: string): Quote => limit(`docs/guides/${page}.md`, text);
const test = (file: string, text: string): Quote => ({ is: 'test', file, text });
const sidecarTest = (file: string, text: string): Quote =>
  test(`test/standalone/sidecar/${file}.test.ts`, text);
const shedLockTest = (text: string): Quote =>
  test(
    'clients/java/shedlock/src/test/java/dev/leasehold/shedlock/LeaseholdLockProviderTest.java',
    text,
  );

const CLIENTS = ['python', 'python asyncio', 'go', 'java'] as const;
const COMMANDS = ['exec', 'elect', 'bash'] as const;
const NODE = ['run', 'acquire', 'NestJS', 'redlock'] as const;

const ACQUIRE_SEES_NO_WORK = guide('stopping-work', 'It does not see work after `acquire`');
const OWN_CANCELLATION = guide(
  'clients',
  'A lock that a Go or asyncio caller cancels by itself is released at once',
);
const LEADER_ENDPOINT = guide(
  'sidecar',
  'The sidecar cannot see or stop the work of such a leader',
);
const OWN_CLIENT = guide('sidecar', 'The sidecar cannot stop your work, or see which thread holds');
const NO_LOGGER = limit(
  'docs/reference/telemetry.md',
  'Without `logger` and `onEvent`, only unexpected events are reported',
);
const NODE_DURATIONS = test(
  'test/standalone/client/names-durations-and-errors.test.ts',
  'are rejected with a hint if a number without a unit looks like seconds',
);
const PYTHON_DURATIONS = test(
  'clients/python/tests/test_mistakes.py',
  'test_milliseconds_in_place_of_seconds_cause_one_warning',
);

const RULES = {
  'work is told of a loss before its hold passes on, and the loss is reported': {
    kinds: ['lock', 'term'],
    isSlow: true,
    passes: [...NODE, ...COMMANDS, ...CLIENTS],
    others: {
      'lock server': test(
        'test/standalone/contract/guarantees.ts',
        'the holder reports the lost lock, and its work stops before the next holder starts',
      ),
      'HTTP: lock': sidecarTest('sidecar', 'ends before another process gets the lock'),
      'HTTP: term': sidecarTest('elections', 'reports the loss of leadership before another Pod'),
      '/leader': sidecarTest('leader-server', 'stops reporting a partitioned leader well before'),
      ShedLock: shedLockTest('anEarlyLossInterruptsTheTaskButNotTheNextOneOfItsThread'),
    },
  },
  'the crash delay follows a kill': {
    kinds: ['lock', 'term'],
    isSlow: true,
    passes: [...NODE, 'lock server', ...COMMANDS, ...CLIENTS],
    others: {
      HTTP: sidecarTest('processes', 'releases its hold after 3 s'),
      '/leader': LEADER_ENDPOINT,
      ShedLock: limit('clients/java/README.md', 'The lock of a crashed process is free after 3 s'),
    },
  },
  'the crash delay follows work that a shutdown signal has cut short': {
    kinds: ['lock', 'term'],
    passes: ['run', 'lock server', 'NestJS', 'redlock', ...COMMANDS, ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      'python asyncio: lock': OWN_CANCELLATION,
      'go: lock': OWN_CANCELLATION,
      'HTTP: lock': sidecarTest('outcomes', 'the outcome %s passes the lock on after %i s'),
      'HTTP: term': sidecarTest('outcomes', 'the outcome %s passes a term on after %i s'),
      '/leader': sidecarTest('leader-server', 'on shutdown or transfer, keeps the Lease until'),
      ShedLock: limit('clients/java/README.md', 'its lock is free 3 s later'),
    },
  },
  'a shutdown keeps the hold until the work has ended': {
    kinds: ['lock', 'term'],
    passes: [...NODE, 'lock server', ...COMMANDS, ...CLIENTS],
    others: {
      acquire: limit('docs/reference/client.md', 'the client waits for your `release()`'),
      HTTP: sidecarTest('sidecar', 'keeps each held lock until the reported validity ends'),
      '/leader': guide('elections', 'it waits until its last such response has expired'),
      ShedLock: shedLockTest('aTaskKeepsItsLockAfterLockAtMostForAndItsOverrunIsLogged'),
    },
  },
  'a leader that returns without a check of its term keeps it, and is reported': {
    kinds: ['term'],
    passes: ['run', ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      NestJS: guide('nestjs', 'Work that it leaves running has no protection'),
      elect: guide('exec', 'a process that outlives the command gets SIGTERM'),
      HTTP: sidecarTest('outcomes', 'is kept without renewals until its process ends'),
      '/leader': LEADER_ENDPOINT,
    },
  },
  'a leader that ignores a loss ends before the next leader starts': {
    kinds: ['term'],
    isSlow: true,
    passes: ['run', 'NestJS', 'elect', ...CLIENTS],
    others: { acquire: ACQUIRE_SEES_NO_WORK, HTTP: OWN_CLIENT, '/leader': LEADER_ENDPOINT },
  },
  'a lock stays taken for a grace period after atMost': {
    kinds: ['lock'],
    passes: ['run', 'lock server', 'NestJS', ...CLIENTS],
    others: {
      acquire: guide('locks', 'A lock of `acquire` is released at once'),
      redlock: guide('migrate', 'A lock of `acquire` is free for others when its duration ends'),
      exec: guide('exec', 'The command itself has no time limit'),
      bash: guide('clients', 'It has no such time at `--atMost`'),
      HTTP: sidecarTest('outcomes', 'a lock stays taken for 5 s after atMost'),
      ShedLock: shedLockTest('aTaskKeepsItsLockAfterLockAtMostForAndItsOverrunIsLogged'),
    },
  },
  'a job that overruns atMost keeps its run': {
    kinds: ['run'],
    isSlow: true,
    passes: ['run', 'NestJS', ...CLIENTS],
    others: { HTTP: sidecarTest('processes', 'keeps its run until the DELETE') },
  },
  'a nested call for the same lock fails at once': {
    kinds: ['lock'],
    passes: ['run', 'lock server', 'NestJS', 'exec', ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      redlock: guide('migrate', 'the longest wait is `retryCount` times their sum'),
      bash: guide('clients', 'A `leasehold_run` inside one of the same lock waits for itself'),
      HTTP: OWN_CLIENT,
      ShedLock: shedLockTest('aHeldLockIsSkippedByAllProcessesAndByItsOwnThread'),
    },
  },
  'a long wait is in a log': {
    kinds: ['lock'],
    isSlow: true,
    passes: ['NestJS', 'bash', ...CLIENTS],
    others: {
      run: NO_LOGGER,
      acquire: NO_LOGGER,
      'lock server': NO_LOGGER,
      redlock: NO_LOGGER,
      exec: guide('exec', 'Elsewhere, as under cron, it names only a silent holder'),
      HTTP: test('test/clients/rules.test.ts', 'a long wait over HTTP is in the log'),
      ShedLock: shedLockTest('aHeldLockIsSkippedByAllProcessesAndByItsOwnThread'),
    },
  },
  'an outage of the API server is named as such': {
    kinds: ['lock'],
    isSlow: true,
    passes: [...NODE, 'lock server', 'exec', 'bash', ...CLIENTS],
    others: {
      HTTP: sidecarTest('sidecar', 'a lock request gets 503, not 423'),
      ShedLock: shedLockTest('aMissingSidecarIsAnErrorAndNotASkippedRun'),
    },
  },
  'a duration without a unit is not taken silently': {
    kinds: ['lock', 'term'],
    passes: COMMANDS,
    others: {
      run: NODE_DURATIONS,
      acquire: NODE_DURATIONS,
      'lock server': NODE_DURATIONS,
      NestJS: NODE_DURATIONS,
      redlock: guide('migrate', 'has the API of `redlock` 5'),
      HTTP: sidecarTest('requests', 'needs a unit for each duration except 0'),
      '/leader': sidecarTest('requests', 'needs a unit for each duration except 0'),
      python: PYTHON_DURATIONS,
      'python asyncio': PYTHON_DURATIONS,
      go: test('clients/go/accounts_test.go', 'TestDurationWithoutAUnitIsRejectedExceptForAWait'),
      java: guide('clients', 'does not compile'),
      ShedLock: limit('clients/java/README.md', 'ShedLock reads `"30"` as 30 milliseconds'),
    },
  },
  "the message of a run's error is not stored in its Lease": {
    kinds: ['run'],
    passes: ['run', 'NestJS', ...CLIENTS],
    others: { HTTP: guide('sidecar', 'The Lease gets `TEXT` only if it is a single name') },
  },
  'the next holder of a permit has a higher token after an error': {
    kinds: ['permit'],
    passes: ['run', 'lock server', 'exec', 'bash', ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      HTTP: sidecarTest('outcomes', 'callers of one permit share tokens'),
    },
  },
} as const satisfies Record<string, Rule>;

export type RuleName = keyof typeof RULES;

export interface Cell {
  readonly rule: RuleName;
  readonly entryPoint: EntryPoint;
  readonly kind: Kind;
  readonly isSlow: boolean;
  /** Undefined if the table says nothing. */
  readonly decision: 'scenario' | Quote | undefined;
}

/** One cell for each rule and entry point, and each kind that both have. */
export const CELLS: readonly Cell[] = (Object.keys(RULES) as RuleName[]).flatMap((rule) => {
  const { kinds, passes, others, isSlow = false }: Rule = RULES[rule];
  return (Object.keys(ENTRY_POINTS) as EntryPoint[]).flatMap((entryPoint) =>
    ENTRY_POINTS[entryPoint]
      .filter((kind) => kinds.includes(kind))
      .map((kind): Cell => {
        const scenario = passes.includes(entryPoint) ? 'scenario' : undefined;
        const decision = others[`${entryPoint}: ${kind}`] ?? others[entryPoint] ?? scenario;
        return { rule, entryPoint, kind, isSlow, decision };
      }),
  );
});
