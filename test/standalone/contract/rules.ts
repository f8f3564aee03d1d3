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

/** The section of the manual that states the limit. `npm run docs` checks that it exists. */
interface Limit {
  readonly is: 'limit';
  readonly section: `${string}.md#${string}`;
}

/** A test that has a scenario of its own. */
interface Test {
  readonly is: 'test';
  readonly file: string;
  readonly title: string;
}

interface Rule {
  readonly kinds: readonly Kind[];
  /** The entry points that the rule is about. By default all. */
  readonly among?: readonly EntryPoint[];
  /** Whether the scenario waits for a TTL or a renewal, so that only the full tier runs it. */
  readonly isSlow?: boolean;
  /** The entry points that pass the rule's scenario. */
  readonly passes: readonly EntryPoint[];
  /** The other cells. They take precedence. */
  readonly others: Partial<Record<Column, Limit | Test>>;
}

const limit = (section: Limit['section']): Limit => ({ is: 'limit', section });
const test = (file: string, title: string): Test => ({ is: 'test', file, title });
const sidecarTest = (file: string, title: string): Test =>
  test(`test/standalone/sidecar/${file}.test.ts`, title);
const shedLockTest = (title: string): Test =>
  test(
    'clients/java/shedlock/src/test/java/dev/leasehold/shedlock/LeaseholdLockProviderTest.java',
    title,
  );

const CLIENTS = ['python', 'python asyncio', 'go', 'java'] as const;
const COMMANDS = ['exec', 'elect', 'bash'] as const;
const NODE = ['run', 'acquire', 'NestJS', 'redlock'] as const;

const ACQUIRE_SEES_NO_WORK = limit('docs/guides/stopping-work.md#limits');
const LEADER_ENDPOINT = limit('docs/guides/sidecar.md#elections');
const OWN_CLIENT = limit('docs/guides/sidecar.md#how-long-the-lock-is-yours');
const SHEDLOCK = limit('clients/java/README.md#spring-boot-and-shedlock');
const NO_LOGGER = limit('docs/reference/telemetry.md#logs-metrics-and-traces');
const NODE_DURATIONS = test(
  'test/standalone/client/names-durations-and-errors.test.ts',
  'are rejected with a hint if a number without a unit looks like seconds',
);
const PYTHON_DURATIONS = test(
  'clients/python/tests/test_mistakes.py',
  'test_milliseconds_in_place_of_seconds_cause_one_warning',
);

/** A rule about the clients of the sidecar, which all of `passes` follow. */
const ofClients = (kinds: Rule['kinds'], passes: Rule['passes'] = CLIENTS): Rule => ({
  kinds,
  among: passes,
  passes,
  others: {},
});
/** Nothing cancels blocking Python. */
const CANCELLABLE = ['python asyncio', 'go', 'java'] as const;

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
      ShedLock: SHEDLOCK,
    },
  },
  'the crash delay follows work that a shutdown signal has cut short': {
    kinds: ['lock', 'term'],
    passes: ['run', 'lock server', 'NestJS', 'redlock', ...COMMANDS, ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      'HTTP: lock': sidecarTest('outcomes', 'the outcome %s passes the lock on after %i s'),
      'HTTP: term': sidecarTest('outcomes', 'the outcome %s passes a term on after %i s'),
      '/leader': sidecarTest('leader-server', 'on shutdown or transfer, keeps the Lease until'),
      ShedLock: SHEDLOCK,
    },
  },
  'a shutdown keeps the hold until the work has ended': {
    kinds: ['lock', 'term'],
    passes: [...NODE, 'lock server', ...COMMANDS, ...CLIENTS],
    others: {
      acquire: limit('docs/reference/client.md#holds-without-a-callback'),
      HTTP: sidecarTest('sidecar', 'keeps each held lock until the reported validity ends'),
      '/leader': limit('docs/guides/elections.md#ask-over-http'),
      ShedLock: shedLockTest('aTaskKeepsItsLockAfterLockAtMostForAndItsOverrunIsLogged'),
    },
  },
  'a leader that returns without a check of its term keeps it, and is reported': {
    kinds: ['term'],
    passes: ['run', ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      NestJS: limit('docs/guides/nestjs.md#run-a-consumer-in-the-leader'),
      elect: limit('docs/guides/exec.md#when-the-pipeline-is-cancelled'),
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
      acquire: limit('docs/guides/locks.md#limit-the-hold'),
      redlock: limit('docs/guides/migrate.md#guarantees'),
      exec: limit('docs/guides/exec.md#run-a-command-under-a-lock'),
      bash: test('test/clients/bash.test.ts', 'lets the command clean up after --atMost'),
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
      redlock: limit('docs/guides/migrate.md#redlocks-api'),
      bash: limit('docs/guides/clients.md#bash'),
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
      exec: limit('docs/guides/exec.md#while-it-waits'),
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
      redlock: limit('docs/guides/migrate.md#redlocks-api'),
      HTTP: sidecarTest('requests', 'needs a unit for each duration except 0'),
      '/leader': sidecarTest('requests', 'needs a unit for each duration except 0'),
      python: PYTHON_DURATIONS,
      'python asyncio': PYTHON_DURATIONS,
      go: test('clients/go/accounts_test.go', 'TestDurationWithoutAUnitIsRejectedExceptForAWait'),
      java: limit('docs/guides/clients.md#when-the-lock-is-lost'),
      ShedLock: SHEDLOCK,
    },
  },
  "the message of a run's error is not stored in its Lease": {
    kinds: ['run'],
    passes: ['run', 'NestJS', ...CLIENTS],
    others: { HTTP: limit('docs/guides/sidecar.md#scheduled-jobs') },
  },
  'the next holder of a permit has a higher token after an error': {
    kinds: ['permit'],
    passes: ['run', 'lock server', 'exec', 'bash', ...CLIENTS],
    others: {
      acquire: ACQUIRE_SEES_NO_WORK,
      HTTP: sidecarTest('outcomes', 'callers of one permit share tokens'),
    },
  },
  'the crash delay follows work that returns after a shutdown has cancelled it': ofClients(
    ['lock', 'term'],
    [...CANCELLABLE, 'bash'],
  ),
  "the crash delay follows a leader's lock whose work a shutdown has cancelled": ofClients(
    ['term'],
    CANCELLABLE,
  ),
  "the crash delay follows a lock in a leader's subtask that a resignation has cancelled": {
    ...ofClients(['term'], CANCELLABLE),
    isSlow: true,
  },
  'blocking work that returns at a shutdown passes its hold on at once': ofClients(
    ['lock', 'term'],
    ['python'],
  ),
  'a leader that drains and releases its term passes it on at once': ofClients(['term']),
  'a cancelled request passes its lock on at once': ofClients(['lock'], ['python asyncio', 'go']),
  'a job that returns at a shutdown is done': ofClients(['run'], ['python', 'java']),
  'a job that returns after a shutdown has cancelled it is incomplete': ofClients(
    ['run'],
    ['python asyncio', 'go'],
  ),
  'a job that releases its run after a shutdown has cancelled it is done': ofClients(
    ['run'],
    ['python asyncio', 'go'],
  ),
  // In Go, the caller chooses the context of an inner lock.
  "a leader's shutdown does not tell its inner holds to stop": ofClients(
    ['term'],
    ['python', 'python asyncio', 'java'],
  ),
  "a leader's last save after a shutdown finishes without a delay": ofClients(['term']),
  "a leader's last save after a request to resign finishes without a delay": {
    ...ofClients(['term']),
    isSlow: true,
  },
  'a lost lock does not end a candidacy, also among other errors': ofClients(['term']),
  'a leader that releases its term after a lost lock campaigns again': ofClients(['term']),
  "an error of a leader's clean-up ends its candidacy": {
    ...ofClients(['term'], ['python', 'python asyncio']),
    isSlow: true,
  },
  'a leader that waits for its stop can clean up after a loss': {
    ...ofClients(['term']),
    isSlow: true,
  },
  'the crash delay follows a leader that returns by itself from a checked term': ofClients([
    'term',
  ]),
  'a callback that returns after its own check resigns at once': ofClients(['term'], ['java']),
  'work of a single term that ignores a loss ends before the next leader starts': {
    ...ofClients(['term']),
    isSlow: true,
  },
  'work under a lock can finish after a loss': { ...ofClients(['lock']), isSlow: true },
} as const satisfies Record<string, Rule>;

export type RuleName = keyof typeof RULES;

export interface Cell {
  readonly rule: RuleName;
  readonly entryPoint: EntryPoint;
  readonly kind: Kind;
  readonly isSlow: boolean;
  /** Undefined if the table says nothing. */
  readonly decision: 'scenario' | Limit | Test | undefined;
}

/** One cell for each rule and entry point, and each kind that both have. */
export const CELLS: readonly Cell[] = (Object.keys(RULES) as RuleName[]).flatMap((rule) => {
  const { kinds, among, passes, others, isSlow = false }: Rule = RULES[rule];
  return (among ?? (Object.keys(ENTRY_POINTS) as EntryPoint[])).flatMap((entryPoint) =>
    ENTRY_POINTS[entryPoint]
      .filter((kind) => kinds.includes(kind))
      .map((kind): Cell => {
        const scenario = passes.includes(entryPoint) ? 'scenario' : undefined;
        const decision = others[`${entryPoint}: ${kind}`] ?? others[entryPoint] ?? scenario;
        return { rule, entryPoint, kind, isSlow, decision };
      }),
  );
});
