/** Runs many clients in one process, each with its own session and connections. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { serve } from '../../../harness/process/worker.ts';
import { POLL_TIMEOUT_MS } from '../../../harness/util/durations.ts';
import type * as Library from '../../../src/index.ts';
import { RENEWAL_INTERVAL_MS, type GroupOptions, type Status } from './group.ts';

const PAUSE_MS = 2_000;
const CALL_TIMEOUT_MS = 5_000;
/** A long TTL stays valid for 240 s without the server, so a holder counts only while its renewal is under 5 s late. */
const LONG_TTL_MIN_VALID_MS = 240_000 - RENEWAL_INTERVAL_MS - 5_000;

interface Client {
  readonly lease: string;
  readonly runOptions: { readonly signal?: AbortSignal };
  connections: number;
  isWorking: () => boolean;
}

interface Hold {
  readonly validFor: number;
  readonly signal: AbortSignal;
}

const clients: Client[] = [];
const current = new AsyncLocalStorage<Client>();
let lost = 0;

subscribe('net.client.socket', () => {
  const client = current.getStore();
  if (!client) throw new Error('a connection belongs to no client');
  client.connections += 1;
});

/** Set by `start`. */
let library: typeof Library;

async function keep(client: Client, hold: Hold, minValidMs = 0): Promise<void> {
  client.isWorking = () => !hold.signal.aborted && hold.validFor > minValidMs;
  await library.untilAborted(hold.signal);
  lost += 1;
}

const WORKLOADS = {
  leaders: (leasehold, client) =>
    leasehold.election(client.lease).run((term) => keep(client, term), client.runOptions),
  'leader-locks': (leasehold, client) =>
    leasehold.election(client.lease).run(({ signal }) => {
      const lock = leasehold.lock(`${client.lease}-rows`);
      return lock.run((held) => keep(client, held), { signal });
    }, client.runOptions),
  holders: (leasehold, client) =>
    leasehold.lock(client.lease).run((held) => keep(client, held), client.runOptions),
  'long-ttl': (leasehold, client) =>
    leasehold
      .lock(client.lease)
      .run((held) => keep(client, held, LONG_TTL_MIN_VALID_MS), client.runOptions),
  async callers(leasehold, client) {
    const succeeded = await leasehold
      .lock(client.lease)
      .run(() => true, { timeout: CALL_TIMEOUT_MS })
      .catch(() => false);
    // A caller whose next call hangs does not work, even if that call never fails.
    const nextDueAt = performance.now() + PAUSE_MS + CALL_TIMEOUT_MS;
    client.isWorking = () => succeeded && performance.now() < nextDueAt;
    if (!succeeded) lost += 1;
  },
} satisfies Record<string, (leasehold: Library.Leasehold, client: Client) => Promise<unknown>>;

export type Workload = keyof typeof WORKLOADS;

async function repeat(work: () => Promise<unknown>): Promise<never> {
  for (;;) {
    // An error shows in the figures as time without work.
    await work().catch(() => undefined);
    await sleep(PAUSE_MS);
  }
}

serve({
  async start(options: GroupOptions & { readonly workload: Workload }) {
    const { kubeconfig, namespace, size, standbys, workload } = options;
    library = (await import(pathToFileURL(options.library).href)) as typeof Library;
    const { connect } = library;
    const settings = {
      kubeconfig,
      namespace,
      connectTimeout: POLL_TIMEOUT_MS,
      ...(workload === 'long-ttl' && { ttl: 300_000 }),
    };
    const count = size * (1 + standbys);
    const starts = Array.from({ length: count }, (_, index) => {
      const client = {
        lease: `lease-${index % size}`,
        runOptions: options.hasSignal ? { signal: new AbortController().signal } : {},
        connections: 0,
        isWorking: () => false,
      };
      clients.push(client);
      return current.run(client, async () => {
        await sleep((index * RENEWAL_INTERVAL_MS) / count);
        const leasehold = await connect({ ...settings, identity: `client-${index}` });
        void repeat(() => WORKLOADS[workload](leasehold, client));
      });
    });
    await Promise.all(starts);
  },
  status: (): Status => ({
    working: new Set(clients.filter((one) => one.isWorking()).map(({ lease }) => lease)).size,
    lost,
    connections: clients.map(({ connections }) => connections),
  }),
  stop: () => Promise.resolve(),
});
