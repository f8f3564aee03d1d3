import { setTimeout as sleep } from 'node:timers/promises';
import { connect, isLeaseholdError, type Leasehold } from '../../../src/index.ts';
import { joinParent, settingsOfChild } from '../../../harness/process/child.ts';
import type { Routes } from './divert.ts';
import { HistoryWriter, identityOf, monotonic, type CallOutcome, type Untimed } from './history.ts';
import { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { reportStalls } from './stalls.ts';
import { WorkerClock, type ClockSettings } from './worker-clock.ts';

/** The settings of a worker or sidecar process. */
export interface WorkerSettings {
  readonly kubeconfig: string;
  readonly namespace: string;
  /** The process name. For example, `w3.2` is the second process of worker `w3`. */
  readonly process: string;
  readonly ttl: number;
  readonly seed: number;
  readonly history: string;
  readonly clock: ClockSettings;
  /** Set if the locks are on lock servers instead of in Leases. */
  readonly lockServers?: { readonly name: string; readonly routes: Routes } | undefined;
  /** For a worker, the port of its sidecar. For a sidecar, the port to listen on. */
  readonly sidecar?: number | undefined;
}

export type FromWorker =
  | { readonly type: 'ready' | 'holds' | 'free' }
  | { readonly type: 'granted'; readonly lock: string; readonly at: number }
  | { readonly type: 'stalled'; readonly at: number; readonly until: number };
export type ToWorker =
  { readonly type: 'finish' } | { readonly type: 'jump'; readonly milliseconds: number };

// Process-wide singletons that all modules of a worker share.
export const settings = settingsOfChild() as WorkerSettings;
export const random = new SeededRandom(settings.seed);
export const clock = new WorkerClock(settings.clock);
const history = new HistoryWriter(settings.history);
/** Aborts when this process must finish its calls and close. */
export const finishing = joinParent();

process.on('message', (message: ToWorker) => {
  if (message.type === 'jump') clock.jump(message.milliseconds);
});
reportStalls((at, until) => sendToParent({ type: 'stalled', at, until }));

/**
 * Sends a message to the test process. Node writes the message synchronously, so the message arrives even if SIGKILL
 * follows immediately.
 */
export function sendToParent(message: FromWorker): void {
  process.send?.(message);
}

/** Appends a line with the current time to the history. */
export function record(line: Untimed): void {
  history.write({ at: monotonic(), ...line });
}

/** Connects, retrying while the API server is unreachable, and records all events in the history. */
export async function connectWithRetry(): Promise<Leasehold> {
  const { kubeconfig, namespace, ttl } = settings;
  const identity = identityOf(settings.process);
  for (;;) {
    try {
      return await connect({
        kubeconfig,
        namespace,
        identity,
        ttl: ttl * 1_000,
        restAfter: '1s',
        onEvent: (event) => record({ type: 'event', event: { ...event } }),
      });
    } catch (error) {
      if (!isLeaseholdError(error, 'API_UNREACHABLE')) throw error;
      await sleep(100);
    }
  }
}

/** Returns the outcome of a call, and its result if it succeeded. */
export async function outcomeOf<T>(
  call: Promise<T>,
): Promise<CallOutcome & { readonly result?: T }> {
  try {
    return { outcome: 'DONE', result: await call };
  } catch (error) {
    const detail = error instanceof Error ? error.message : String(error);
    return { outcome: isLeaseholdError(error) ? error.code : 'THROWN', detail };
  }
}

/** Closes the history file and lets the process exit. Call this after the client has been closed. */
export function end(): void {
  record({ type: 'closed' });
  history.close();
  process.channel?.unref();
}
