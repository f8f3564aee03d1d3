import { pause, type Clock } from '../../../util/clock.ts';
import { LeaseholdError } from '../../../util/errors.ts';
import type { StatusEntry } from '../../../index.ts';
import type { Network } from '../../../lock-server/server/network.ts';
import { serverPods } from '../../../admin/output/server-pods.ts';

const CHECK_INTERVAL_MS = 5_000;
const RETRY_INTERVAL_MS = 500;

interface ReachabilityDeps {
  readonly name: string;
  readonly namespace: string;
  readonly clock: Clock;
  readonly network: Pick<Network, 'dial'>;
  /** Lists the running servers that have this name. */
  readonly servers: (signal: AbortSignal) => Promise<readonly StatusEntry[]>;
}

/**
 * Runs a lock server outside the cluster, and stops the server if applications probably cannot reach it. Used if no
 * address is advertised.
 *
 * As a test, this process connects to its peer servers that run in Pods. If no peer is reachable, Pods presumably
 * cannot reach this server either. The locks of this server would then be unavailable.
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
    `applications in the cluster probably cannot reach a lock server on this machine, because this machine cannot reach the Pods of lock server ${name} (${why}). To add servers in the cluster: ${serverPods(name, namespace).add}; if applications do reach this machine, pass its address with --advertise`,
  );
}

/**
 * Connects to the servers that run in Pods. Returns a connection error if all connections fail. Returns undefined if
 * any server is reachable, or if no server runs in a Pod.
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
    // A server that has just crashed still looks live until its session expires. Retry for that long, so that a crash
    // is not mistaken for a network problem.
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
