import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, isLeaseholdError, type Leasehold } from '../../src/index.ts';
import type { Routes } from './divert.ts';
import { HistoryWriter, identityOf, monotonic, type Told, type Untimed } from './history.ts';
import { SeededRandom } from './random.ts';
import { tellStalls } from './stalls.ts';
import { WorkerClock, type ClockSettings } from './worker-clock.ts';

/** How a worker or a sidecar is told what to do: by its environment variable CHAOS_WORKER. */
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

// What all modules of a worker share: this process has only one of each.
export const settings = JSON.parse(process.env.CHAOS_WORKER ?? '{}') as WorkerSettings;
export const random = new SeededRandom(settings.seed);
export const clock = new WorkerClock(settings.clock);
const history = new HistoryWriter(settings.history);
const finish = new AbortController();
/** Aborts when this process is to finish its calls and to close. */
export const finishing = finish.signal;

const orders = createInterface({ input: process.stdin });
orders.on('line', (order) => {
  const [word, milliseconds] = order.split(' ');
  if (word === 'finish') finish.abort();
  else clock.jump(Number(milliseconds));
});
// The test is gone: nobody reads the history.
const orphaned = (): never => process.exit(1);
orders.once('close', orphaned);
// Under `leasehold run` nobody else knows which process this is.
tell(String(process.pid));
tellStalls((at, until) => tell(`stalled ${String(at)} ${String(until)}`));

/** Says a word to the test, also through `leasehold run`. */
export function tell(word: string): void {
  process.stdout.write(`${word}\n`);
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
        ...{ kubeconfig, namespace, identity, ttl: ttl * 1_000, restAfter: '1s' },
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
  orders.off('close', orphaned);
  orders.close();
  process.stdin.destroy();
}
