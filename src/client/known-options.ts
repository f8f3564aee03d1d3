import { Barrier, type BarrierOptions } from '../primitives/state/barrier.ts';
import { Counter } from '../primitives/state/counter.ts';
import { Election } from '../primitives/election/election.ts';
import type {
  CampaignOptions,
  ElectionOptions,
  StandOptions,
} from '../primitives/election/options.ts';
import { Group, type JoinOptions } from '../primitives/group/group.ts';
import { Latch, type LatchOptions } from '../primitives/state/latch.ts';
import { LockAll } from '../primitives/lock/lock-all.ts';
import {
  Lock,
  type AcquireOptions,
  type LockOptions,
  type ReleaseRequest,
  type TryOptions,
} from '../primitives/lock/lock.ts';
import {
  Semaphore,
  type PermitOptions,
  type SemaphoreOptions,
  type TryPermitOptions,
} from '../primitives/lock/semaphore.ts';
import { ScheduledJob, type PauseOptions } from '../primitives/schedule/job.ts';
import type { OnceOptions } from '../primitives/schedule/options.ts';
import { Shards, type ShardsOptions } from '../primitives/shards/shards.ts';
import type { WaitOptions } from '../primitives/state/deadline.ts';
import type { ConnectOptions } from './options.ts';

/**
 * An object with one key for each option in `Options`. With this type, the compiler reports a missing or unknown key.
 */
type Names<Options> = Readonly<Record<keyof Options, true>>;

const SIGNAL: Names<CampaignOptions> = { signal: true };
const WAIT: Names<WaitOptions> = { timeout: true, signal: true };
const TRY: Names<TryOptions> = { signal: true, reentrant: true, atMost: true, metadata: true };
const ACQUIRE: Names<AcquireOptions> = { ...TRY, timeout: true, detectDeadlock: true };
const TRY_PERMITS: Names<TryPermitOptions> = {
  permits: true,
  signal: true,
  atMost: true,
  metadata: true,
};
const PERMITS: Names<PermitOptions> = { ...TRY_PERMITS, timeout: true, detectDeadlock: true };
const RELEASE: Names<ReleaseRequest> = { reason: true };
const PAUSE: Names<PauseOptions> = { signal: true, reason: true };
const JOIN: Names<JoinOptions> = { metadata: true, signal: true };
const STAND: Names<StandOptions> = { signal: true, value: true };
const LOCK: Names<LockOptions> = { lockDelay: true };

/** The valid option names of `connect()` and of the client's methods. */
const FUNCTIONS = {
  connect: {
    kubeconfig: true,
    context: true,
    namespace: true,
    identity: true,
    ttl: true,
    logger: true,
    onEvent: true,
    checkPermissions: true,
    connectTimeout: true,
    releaseOnSignals: true,
    releaseOnSigterm: true,
    exitOnStuckWork: true,
    restAfter: true,
    labels: true,
    annotations: true,
  } satisfies Names<ConnectOptions>,
  lock: LOCK,
  readWriteLock: LOCK,
  lockAll: LOCK,
  semaphore: { permits: true, lockDelay: true } satisfies Names<SemaphoreOptions>,
  election: {
    ttl: true,
    leaseDuration: true,
    renewDeadline: true,
    retryPeriod: true,
    identity: true,
    leaderLabel: true,
    priority: true,
    preemptAfter: true,
    standFor: true,
    health: true,
    healthTimeout: true,
  } satisfies Names<ElectionOptions>,
  job: {
    every: true,
    cron: true,
    timeZone: true,
    atMost: true,
    atLeast: true,
    catchUp: true,
    retries: true,
    backoff: true,
  } satisfies Names<OnceOptions>,
  shards: { count: true } satisfies Names<ShardsOptions>,
  latch: { count: true } satisfies Names<LatchOptions>,
  barrier: { parties: true } satisfies Names<BarrierOptions>,
} as const;

type Methods = Readonly<Record<string, Readonly<Record<string, true>>>>;

/**
 * The valid option names for the methods of locks, elections and other primitives, keyed by class. Each class also has
 * a description for use in warnings.
 */
const METHODS = new Map([
  methodsOf(Lock, 'a lock', lockMethods(ACQUIRE, TRY)),
  methodsOf(LockAll, 'several locks', lockMethods(ACQUIRE, TRY)),
  methodsOf(Semaphore, 'a semaphore', lockMethods(PERMITS, TRY_PERMITS)),
  methodsOf(Election, 'an election', { run: STAND, acquire: STAND, observe: SIGNAL }),
  methodsOf(ScheduledJob, 'a job', {
    run: SIGNAL,
    tryRun: SIGNAL,
    pause: PAUSE,
    resume: SIGNAL,
    trigger: SIGNAL,
  }),
  methodsOf(Shards, 'shards', { run: SIGNAL }),
  methodsOf(Group, 'a group', { join: JOIN, members: SIGNAL, observe: SIGNAL }),
  methodsOf(Counter, 'a counter', { add: WAIT, get: WAIT, compareAndSet: WAIT }),
  methodsOf(Latch, 'a latch', { countDown: WAIT, wait: WAIT, count: WAIT, reset: WAIT }),
  methodsOf(Barrier, 'a barrier', { arrive: WAIT, reset: WAIT }),
]);

function methodsOf(one: unknown, of: string, methods: Methods) {
  return [one, { of, methods: { ...methods, status: SIGNAL } as Methods }] as const;
}

function lockMethods(acquire: Methods[string], tryAcquire: Methods[string]): Methods {
  return { run: acquire, acquire, tryAcquire, requestRelease: RELEASE };
}

const warned = new Set<string>();

/** Warns once about each unknown option. Plain JavaScript callers have no compiler that would catch a typo. */
export function checkOptions(name: keyof typeof FUNCTIONS, options: object | undefined): void {
  warnAboutUnknown(`${name}()`, FUNCTIONS[name], options);
}

/**
 * Like {@link checkOptions}, for a method of a lock, an election or another primitive. Expects the options in the last
 * argument.
 */
export function checkCall(one: object, method: string, args: readonly unknown[]): void {
  const { of, methods } = METHODS.get(one.constructor) ?? { of: '', methods: {} };
  const known = Object.hasOwn(methods, method) ? methods[method] : undefined;
  if (known) warnAboutUnknown(`${method}() of ${of}`, known, args.at(-1));
}

function warnAboutUnknown(what: string, known: object, options: unknown): void {
  if (typeof options !== 'object' || options === null) return;
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || Object.hasOwn(known, name) || warned.has(`${what} ${name}`))
      continue;
    warned.add(`${what} ${name}`);
    const owner = ownerOf(name);
    const hint = owner === undefined ? '' : `; it is an option of ${owner}`;
    process.emitWarning(`leasehold: ${what} has no option ${name}, and ignores it${hint}`);
  }
}

/**
 * Returns the name of the first function that accepts this option. The warning about an unknown option mentions that
 * function as a hint.
 */
function ownerOf(option: string): string | undefined {
  for (const [name, known] of Object.entries(FUNCTIONS)) {
    if (Object.hasOwn(known, option)) return `${name}()`;
  }
  for (const { of, methods } of METHODS.values()) {
    const owners = Object.keys(methods).filter((name) =>
      Object.hasOwn(methods[name] ?? {}, option),
    );
    if (owners.length > 0) return `${owners.map((name) => `${name}()`).join(', ')} of ${of}`;
  }
  return undefined;
}
