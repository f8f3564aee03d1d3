import { pause, type Clock } from '../../util/clock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { StatusEntry } from '../../index.ts';
import type { Network } from '../../lock-server/server/network.ts';
import { serverPods } from '../../admin/output/server-pods.ts';

const CHECK_INTERVAL_MS = 5_000;
const RETRY_INTERVAL_MS = 500;

interface ReachabilityDeps {
  readonly name: string;
  readonly namespace: string;
  readonly clock: Clock;
  readonly network: Pick<Network, 'dial'>;
  /** Lists the servers of this lock server. */
  readonly servers: (signal: AbortSignal) => Promise<readonly StatusEntry[]>;
}

/**
 * Runs a lock server outside the cluster without an advertised address, for as long as applications can probably reach
 * it. If other servers of the same name run in Pods and none is reachable from here, applications in the cluster cannot
 * reach this server either, and the locks that it owns would be unavailable.
 *
 * @param serve - runs the server until its signal aborts
 * @throws LeaseholdError `SERVER_UNREACHABLE` if the server must not run here; any error of `serve`
 */
export async function serveIfReachable(
  deps: ReachabilityDeps,
  signal: AbortSignal,
  serve: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  let why = await unreachableReason(deps, signal);
  if (why === undefined) {
    const over = new AbortController();
    const end = AbortSignal.any([signal, over.signal]);
    const serving = serve(end).finally(() => over.abort());
    // Prevents an unhandled rejection. The error is thrown by the `await` below.
    serving.catch(() => undefined);
    while (!end.aborted && why === undefined) {
      await pause(deps.clock, CHECK_INTERVAL_MS, end);
      // If the API server does not respond, reachability is unknown, so keep serving.
      why = await unreachableReason(deps, end).catch(() => undefined);
    }
    over.abort();
    await serving;
  }
  if (why === undefined || signal.aborted) return;
  const { name, namespace } = deps;
  throw new LeaseholdError(
    'SERVER_UNREACHABLE',
    `applications in the cluster cannot reach a server of ${name} here, as the Pods of ${name} cannot be reached from here (${why}). To have more servers there: ${serverPods(name, namespace).add}; if applications do reach this machine, name its address by --advertise`,
  );
}

/**
 * Returns the connection error if no server in a Pod is reachable. Returns undefined if one is reachable, or if none
 * runs in a Pod.
 */
async function unreachableReason(
  { clock, network, servers }: ReachabilityDeps,
  signal: AbortSignal,
): Promise<string | undefined> {
  let until: number | undefined;
  while (!signal.aborted) {
    const now = clock.now();
    const liveServers = (await servers(signal)).filter(({ pod, remainingSeconds }) => {
      return pod !== null && (remainingSeconds ?? -1) >= 0;
    });
    if (liveServers.length === 0) return undefined;
    const errors = await Promise.all(liveServers.map((server) => dialError(server, network)));
    const known = errors.filter((error) => error !== undefined);
    if (known.length < errors.length) return undefined;
    // Retry until the sessions would have expired, so that a server that has just crashed does not count as
    // unreachable.
    const left = Math.max(...liveServers.map(({ remainingSeconds }) => remainingSeconds ?? 0));
    until ??= now + (left + 1) * 1_000;
    if (now > until) return known[0];
    await pause(clock, RETRY_INTERVAL_MS, signal);
  }
  return undefined;
}

/** Connects to a server like an application. Resolves with the error message, or undefined on success. */
function dialError(
  { metadata }: StatusEntry,
  network: Pick<Network, 'dial'>,
): Promise<string | undefined> {
  const address = String(metadata?.address);
  return new Promise((resolve) => {
    const channel = network.dial(
      { address, key: String(metadata?.key) },
      {
        opened: () => {
          resolve(undefined);
          channel.end();
        },
        received: () => undefined,
        closed: (why) => resolve(`${address}: ${why}`),
      },
    );
  });
}
