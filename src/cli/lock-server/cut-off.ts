import { pause, type Clock } from '../../util/clock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { StatusEntry } from '../../index.ts';
import type { Network } from '../../lock-server/server/network.ts';
import { serverPods } from '../../admin/output/server-pods.ts';

const LOOK_EVERY_MS = 5_000;
const LOOK_AGAIN_MS = 500;

interface Place {
  readonly name: string;
  readonly namespace: string;
  readonly clock: Clock;
  readonly network: Pick<Network, 'dial'>;
  /** Reads which servers of this name there are. */
  readonly servers: (signal: AbortSignal) => Promise<readonly StatusEntry[]>;
}

/**
 * Runs a lock server outside of the cluster, at an address that nobody has named, for as long as applications may reach it.
 * If servers of its name live in Pods and none of them can be reached from here, the applications are there, and this server
 * would own locks that nobody gets.
 *
 * @param serve - runs the server until its signal aborts
 * @throws LeaseholdError `SERVER_UNREACHABLE` if it must not run here; what `serve` throws
 */
export async function serveIfReachable(
  place: Place,
  signal: AbortSignal,
  serve: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  let why = await cutOff(place, signal);
  if (why === undefined) {
    const over = new AbortController();
    const end = AbortSignal.any([signal, over.signal]);
    const serving = serve(end).finally(() => over.abort());
    // Its error is thrown below.
    serving.catch(() => undefined);
    while (!end.aborted && why === undefined) {
      await pause(place.clock, LOOK_EVERY_MS, end);
      // Without an answer of the API server nothing is known.
      why = await cutOff(place, end).catch(() => undefined);
    }
    over.abort();
    await serving;
  }
  if (why === undefined || signal.aborted) return;
  const { name, namespace } = place;
  throw new LeaseholdError(
    'SERVER_UNREACHABLE',
    `applications in the cluster cannot reach a server of ${name} here, as the Pods of ${name} cannot be reached from here (${why}). To have more servers there: ${serverPods(name, namespace).add}; if applications do reach this machine, name its address by --advertise`,
  );
}

/** Why the servers in Pods cannot be reached; undefined if one can be, or if there is none. */
async function cutOff(
  { clock, network, servers }: Place,
  signal: AbortSignal,
): Promise<string | undefined> {
  let until: number | undefined;
  while (!signal.aborted) {
    const now = clock.now();
    const living = (await servers(signal)).filter(({ pod, remainingSeconds }) => {
      return pod !== null && (remainingSeconds ?? -1) >= 0;
    });
    if (living.length === 0) return undefined;
    const troubles = await Promise.all(living.map((server) => troubleOf(server, network)));
    const known = troubles.filter((trouble) => trouble !== undefined);
    if (known.length < troubles.length) return undefined;
    // One that has just crashed is overdue by then.
    const left = Math.max(...living.map(({ remainingSeconds }) => remainingSeconds ?? 0));
    until ??= now + (left + 1) * 1_000;
    if (now > until) return known[0];
    await pause(clock, LOOK_AGAIN_MS, signal);
  }
  return undefined;
}

/** Connects as an application does. */
function troubleOf(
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
