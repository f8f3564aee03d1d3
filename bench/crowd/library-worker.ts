import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { SILENT_LOGGER } from '../../harness/util/silent-logger.ts';
import { serve } from '../../harness/process/worker.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import type * as Library from '../../src/index.ts';
import { HOLD_MS, LOCK, TIMEOUT_MS, type Call, type Completion, type Tick } from './scenarios.ts';

export interface Clients {
  /** The path of the library's entry point. */
  readonly library: string;
  readonly namespace: string;
  /** In milliseconds. */
  readonly ttl: number;
  /** In milliseconds. */
  readonly restAfter?: number;
  readonly pods: readonly { readonly name: string; readonly kubeconfig: string }[];
}

const clients: Library.Leasehold[] = [];
const stopping = new AbortController();
const limit = { timeout: TIMEOUT_MS };
const eventLoopDelay = monitorEventLoopDelay({ resolution: 50 });
let losses = 0;

const calls: Record<Call, (client: Library.Leasehold) => Promise<unknown>> = {
  lock: (client) => client.lock(LOCK).run(() => sleep(HOLD_MS), limit),
  lockSoon: (client) => sleep(Math.random() * 1_000).then(() => calls.lock(client)),
  lockOwn: (client) => client.lock(client.identity).run(() => sleep(30_000), limit),
  read: (client) => client.readWriteLock(LOCK).read.run(() => sleep(1_000), limit),
  permit: (client) => client.semaphore(LOCK, { permits: 10 }).run(() => sleep(1_000), limit),
  join: (client) => client.group(LOCK).join({ signal: AbortSignal.timeout(TIMEOUT_MS) }),
  add: (client) => client.counter(LOCK).add(1),
  wait: (client) => Promise.race([client.lock(LOCK).acquire(), sleep(20_000)]),
  close: (client) => client.close(),
};

const TICK_HOLD_MS = { readers: 50, semaphore: 50, lock: 10 };

/** Takes the lock once, and returns the time of the grant. */
async function onTick(client: Library.Leasehold, tick: Tick): Promise<number> {
  const name = `${LOCK}-${tick}`;
  const locks = {
    readers: () => client.readWriteLock(name).read,
    semaphore: () => client.semaphore(name, { permits: 10 }),
    lock: () => client.lock(name),
  };
  return locks[tick]().run(() => sleep(TICK_HOLD_MS[tick], monotonic()), limit);
}

function onEvent({ type }: Library.LeaseholdEvent): void {
  if (type.endsWith('lost')) losses += 1;
}

/** Takes the lock until the loops end, and returns the longest time that it took. */
async function loop(client: Library.Leasehold, pauseMs: number): Promise<number> {
  let longestMs = 0;
  while (!stopping.signal.aborted) {
    const start = monotonic();
    const held = await client.lock(LOCK).acquire(limit);
    longestMs = Math.max(longestMs, monotonic() - start);
    await sleep(HOLD_MS);
    await held.release();
    if (pauseMs > 0) await sleep(pauseMs);
  }
  return longestMs;
}

serve({
  async connect({ library, pods, ...options }: Clients) {
    const { connect } = (await import(pathToFileURL(library).href)) as typeof Library;
    for (const { name, kubeconfig } of pods) {
      clients.push(
        await connect({ ...options, kubeconfig, identity: name, onEvent, logger: SILENT_LOGGER }),
      );
    }
    eventLoopDelay.enable();
  },
  run: (call: Call): Promise<Completion[]> =>
    Promise.all(clients.map((client) => calls[call](client).then(monotonic, () => null))),
  tick: (tick: Tick): Promise<Completion[]> =>
    Promise.all(clients.map((client) => onTick(client, tick).catch(() => null))),
  async holdAndLead() {
    for (const client of clients) {
      await client.lock('held').acquire();
      await client.election('leader').acquire();
    }
  },
  loop: (pauseMs: number) => Promise.all(clients.map((client) => loop(client, pauseMs))),
  endLoops: () => stopping.abort(),
  losses: () => losses,
  lagMs: () => eventLoopDelay.max / 1e6,
  async stop() {
    await Promise.all(clients.map((client) => client.close()));
  },
});
