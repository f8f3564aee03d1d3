import { setTimeout as sleep } from 'node:timers/promises';
import { connect, isLeaseholdError, type Leasehold } from '../../../src/index.ts';
import { joinParent, settingsOfChild } from '../../../harness/process/child.ts';
import type { Routes } from './divert.ts';
import { HistoryWriter, identityOf, monotonic, type Told, type Untimed } from './history.ts';
import { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { tellStalls } from './stalls.ts';
import { WorkerClock, type ClockSettings } from './worker-clock.ts';

/** What a worker or a sidecar is started with. */
export interface WorkerSettings {
  readonly kubeconfig: string;
  readonly namespace: string;
  /** Such as `w3.2`. */
  readonly process: string;
  readonly ttl: number;
  readonly seed: number;
  readonly history: string;
  readonly clock: ClockSettings;
  /** Where the locks are if not in Leases. */
  readonly lockServers?: { readonly name: string; readonly routes: Routes } | undefined;
  /** The port of the sidecar by which it locks; of a sidecar, its own. */
  readonly sidecar?: number | undefined;
}

export type FromWorker =
  | { readonly type: 'ready' | 'holds' | 'free' }
  | { readonly type: 'stalled'; readonly at: number; readonly until: number };
export type ToWorker =
  { readonly type: 'finish' } | { readonly type: 'jump'; readonly milliseconds: number };

// What all modules of a worker share: this process has only one of each.
export const settings = settingsOfChild() as WorkerSettings;
export const random = new SeededRandom(settings.seed);
export const clock = new WorkerClock(settings.clock);
const history = new HistoryWriter(settings.history);
/** Aborts when this process is to finish its calls and to close. */
export const finishing = joinParent();

process.on('message', (message: ToWorker) => {
  if (message.type === 'jump') clock.jump(message.milliseconds);
});
tellStalls((at, until) => tell({ type: 'stalled', at, until }));

/** Node writes the message before this returns, so a SIGKILL right afterwards does not lose it. */
export function tell(message: FromWorker): void {
  process.send?.(message);
}

/** Writes down what happens now. */
export function record(line: Untimed): void {
  history.write({ at: monotonic(), ...line });
}

/** Connects as soon as there is an API server, and writes down what happens to sessions and locks. */
export async function connectPatiently(): Promise<Leasehold> {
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

/** What became of a call, and its result. */
export async function outcomeOf<T>(call: Promise<T>): Promise<Told & { readonly result?: T }> {
  try {
    return { outcome: 'DONE', result: await call };
  } catch (error) {
    const detail = error instanceof Error ? error.message : String(error);
    return { outcome: isLeaseholdError(error) ? error.code : 'THROWN', detail };
  }
}

/** To be called when all is closed. */
export function end(): void {
  record({ type: 'closed' });
  history.close();
  process.channel?.unref();
}
