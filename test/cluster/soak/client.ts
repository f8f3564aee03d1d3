import { setTimeout as sleep } from 'node:timers/promises';
import { SILENT_LOGGER } from '../../../harness/util/silent-logger.ts';
import {
  connect,
  isLeaseholdError,
  type AcquireOptions,
  type LeaseholdErrorCode,
  type Lock,
} from '../../../src/index.ts';
import { settingsOfChild } from '../../../harness/process/child.ts';
import {
  BLOCKED,
  BLOCKED_ROW,
  ELECTION,
  ELECTION_TIMES,
  SHARED,
  TTL_MS,
  type DeadHolderCreated,
  type ClientSettings,
  type FromClient,
} from './protocol.ts';
import { activeResources, takeSample } from './sample.ts';
import { leadOnce } from '../../../harness/util/lead-once.ts';

/**
 * How long the client stays idle before it measures its resource usage. A lock's watch stays open for 5 s after its
 * last use, so the idle time must be longer than 5 s.
 */
const IDLE_MS = 6_000;
/** After a stall, the cleanup of writes with an unknown outcome can take 15 s. */
const MAX_IDLE_MS = 30_000;
/** The IPC channel, and the connections of a session and of a renewal in flight. */
const MAX_IDLE_HANDLES = 4;
/** An idle client has fewer timers. Open watches that share an HTTP/2 connection add timers, but no handles. */
const MAX_IDLE_TIMERS = 10;
/**
 * How long the client works between two measurements of its resource usage. A short run uses a shorter interval, so
 * that the run still has `MIN_SAMPLES` measurements.
 */
const SAMPLE_INTERVAL_MS = 24_000;
const MIN_SAMPLES = 10;
/**
 * The maximum time to wait for resources to be freed after `close()`. The value is high because an idle connection is
 * closed only after 55 s.
 */
const CLEANUP_TIMEOUT_MS = 90_000;
/** The errors that an application may get while the API server is unreliable. */
const EXPECTED: readonly LeaseholdErrorCode[] = ['LOST', 'TIMEOUT', 'ABORTED', 'API_UNREACHABLE'];

const { kubeconfig, milliseconds } = settingsOfChild() as ClientSettings;
const warnings: string[] = [];
process.on('warning', (warning) => warnings.push(`${warning.name}: ${warning.message}`));
const startedAt = performance.now();
const elapsed = (): number => performance.now() - startedAt;
const events: Record<string, number> = {};
const counts: Record<string, number> = {};
/** The names of sessions that the short-lived clients could not delete when they were closed. */
const unwritten: string[] = [];
/** Passed to every call that accepts a signal, like an application's shutdown signal. */
const shared = new AbortController().signal;
const deadHolderCallbacks = new Map<string, () => void>();
process.on('message', ({ buried }: DeadHolderCreated) => deadHolderCallbacks.get(buried)?.());
// Prepare to record the initially active resources, which are the baseline for the leak check. Access stdout and
// stderr, because Node lists them as active only after their first use. Then wait briefly, because Node lists the IPC
// channel only from the next tick.
await sleep(process.stdout.writableLength + process.stderr.writableLength);
const before = process.getActiveResourcesInfo();

const leasehold = await connect({
  kubeconfig,
  identity: 'soak',
  ttl: TTL_MS,
  // Only the warnings of Node itself are complaints.
  logger: SILENT_LOGGER,
  onEvent: ({ type }) => {
    events[type] = (events[type] ?? 0) + 1;
  },
});
let names = 0;

/** The workloads, which cover the client's features. Each is repeated at its interval, in milliseconds. */
const workloads: readonly (readonly [every: number, work: () => Promise<void>])[] = [
  [500, useFree],
  [500, contend],
  [500, contend],
  [500, contend],
  [200, timeOut],
  [200, cancel],
  [200, tryOnce],
  [1_500, campaign],
  [1_500, observe],
  [4_000, waitForManyLocks],
  [10_000, runShortLivedClient],
  [15_000, takeOverDeadHolder],
];

/** Uses lock names that were never used before, to check that no state is retained per name. */
async function useFree(): Promise<void> {
  for (let times = 0; times < 3; times += 1) {
    const lock = leasehold.lock(newName('free'));
    await count('free', () => lock.run(() => undefined, { signal: shared }));
  }
}

async function contend(): Promise<void> {
  for (let times = 0; times < 5; times += 1) {
    const timeout = Math.random() < 0.1 ? 1 + between(0, 30) : 20_000;
    await count('contended', async () => {
      await leasehold.lock(SHARED).run(
        async ({ signal }) => {
          if (Math.random() < 0.2) await sleep(2, undefined, { signal }).catch(() => undefined);
        },
        { timeout, signal: shared },
      );
    });
  }
}

async function timeOut(): Promise<void> {
  const timeout = between(1, 40);
  await count('timeout', () => hold(leasehold.lock(BLOCKED), { timeout }));
}

async function cancel(): Promise<void> {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), between(0, 40));
  const signal = AbortSignal.any([controller.signal, shared]);
  await count('cancel', () => hold(leasehold.lock(BLOCKED), { signal }));
  clearTimeout(timer);
}

async function tryOnce(): Promise<void> {
  const lock = leasehold.lock(Math.random() < 0.5 ? BLOCKED : newName('try'));
  await count('try', async () => {
    const held = await lock.tryAcquire({ signal: shared });
    await held?.release();
  });
}

async function campaign(): Promise<void> {
  const election = leasehold.election(ELECTION, ELECTION_TIMES);
  const signal = AbortSignal.any([AbortSignal.timeout(5_000), shared]);
  await count('campaign', async () => {
    const term = await election.acquire({ signal });
    await sleep(between(0, 500), undefined, { signal: term.signal }).catch(() => undefined);
    await term.resign();
  });
}

async function observe(): Promise<void> {
  const signal = AbortSignal.any([AbortSignal.timeout(2_000), shared]);
  await count('observe', async () => {
    let changes = 0;
    const election = leasehold.election(ELECTION, ELECTION_TIMES);
    for await (const leader of election.observe({ signal })) {
      changes += leader ? 1 : 0;
      if (changes > 2) break;
    }
  });
}

/**
 * Waits for 40 held locks at once. Only a limited number of watches get their own connection, so the remaining watches
 * must share an HTTP/2 connection.
 */
async function waitForManyLocks(): Promise<void> {
  const controller = new AbortController();
  const { signal } = controller;
  const waits = Array.from({ length: BLOCKED_ROW }, (_, index) =>
    count('row', () => hold(leasehold.lock(`${BLOCKED}-${index}`), { signal })),
  );
  await sleep(between(200, 1_500));
  controller.abort();
  await Promise.all(waits);
}

/** Runs the whole lifecycle of a new client, from loading the kubeconfig to `close`. */
async function runShortLivedClient(): Promise<void> {
  await count('connect', async () => {
    const own = await connect({
      kubeconfig,
      identity: 'short-lived',
      ttl: TTL_MS,
      logger: SILENT_LOGGER,
      onEvent: (event) => {
        if (event.type === 'session-ended' && !event.deleted) unwritten.push(event.session);
      },
    });
    // Leave these calls pending or unreleased on purpose, so that `close()` has to clean them up.
    const left = [
      hold(own.lock(BLOCKED), {}),
      leadOnce(own.election(ELECTION, ELECTION_TIMES)),
      own.lock(newName('left')).acquire(),
    ].map((one) => one.catch(() => undefined));
    await own
      .lock(newName('own'))
      .run(() => undefined)
      .finally(() => own.close());
    await Promise.all(left);
  });
}

/** Takes over the lock of a dead process. */
async function takeOverDeadHolder(): Promise<void> {
  const lock = newName('dead');
  await new Promise<void>((resolve) => {
    deadHolderCallbacks.set(lock, resolve);
    sendToParent({ type: 'bury', lock });
  });
  deadHolderCallbacks.delete(lock);
  await count('inherit', () => hold(leasehold.lock(lock), { timeout: 60_000 }));
}

/** Runs and counts an operation. Rethrows only unexpected errors. */
async function count(kind: string, operation: () => Promise<unknown>): Promise<void> {
  try {
    await operation();
  } catch (error) {
    if (!isLeaseholdError(error) || !EXPECTED.includes(error.code)) throw error;
  }
  counts[kind] = (counts[kind] ?? 0) + 1;
}

function newName(prefix: string): string {
  names += 1;
  return `${prefix}-${process.pid}-${names}`;
}

async function hold(lock: Lock, options: AcquireOptions): Promise<void> {
  const held = await lock.acquire(options);
  await held.release();
}

function between(min: number, max: number): number {
  return min + Math.random() * (max - min);
}

function sendToParent(message: FromClient): void {
  process.send?.(message);
}

/**
 * Repeats the work until the given time. The interval is fixed, so that the load does not depend on the speed of the
 * machine.
 */
async function repeat(every: number, work: () => Promise<void>, until: number): Promise<void> {
  while (elapsed() < until) {
    await work();
    await sleep(Math.min(every - (elapsed() % every), Math.max(0, until - elapsed())));
  }
}

/** Returns the resources that keep this process alive and were not active at the start. */
function leftOver(): string[] {
  const rest = [...before];
  return process.getActiveResourcesInfo().filter((name) => {
    const index = rest.indexOf(name);
    if (index >= 0) rest.splice(index, 1);
    return index < 0;
  });
}

/**
 * A fault at the end of the work delays its cleanup, and so the closing of its watches. A leak outlasts the longer wait.
 */
async function untilIdle(): Promise<void> {
  for (let waited = 0; waited < MAX_IDLE_MS; waited += IDLE_MS) {
    await sleep(IDLE_MS);
    const { handles, timers } = activeResources();
    if (handles <= MAX_IDLE_HANDLES && timers <= MAX_IDLE_TIMERS) return;
  }
}

let operations = 0;
while (elapsed() < milliseconds) {
  const from = elapsed();
  const length = Math.min(SAMPLE_INTERVAL_MS, milliseconds / MIN_SAMPLES, milliseconds - from);
  // Errors are not caught here: an unexpected error must crash this process and fail the soak test.
  await Promise.all(workloads.map(([every, work]) => repeat(every, work, from + length)));
  await untilIdle();
  const done = Object.values(counts).reduce((total, times) => total + times, 0);
  const rate = (1_000 * (done - operations)) / length;
  operations = done;
  sendToParent({ type: 'sample', sample: await takeSample(elapsed(), done, rate, shared) });
}
await leasehold.close();
const deadline = performance.now() + CLEANUP_TIMEOUT_MS;
let left = leftOver();
while (left.length > 0 && performance.now() < deadline) {
  await sleep(10, undefined, { ref: false });
  left = leftOver();
}
sendToParent({ type: 'end', counts, events, warnings, left, unwritten });
process.disconnect?.();
