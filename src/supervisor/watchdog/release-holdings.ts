/** The watchdog loads this module, and with it a Kubernetes client, only after leasehold has died. */
import { printMessage } from '../../cli-runtime/stderr.ts';
import { accessOfSnapshot } from '../../kube/config/access-snapshot.ts';
import { systemClock } from '../../kube/system-clock.ts';
import { Transport } from '../../kube/transport/transport.ts';
import { textOf } from '../../util/errors.ts';
import { reclaimAll, type DeadClient } from '../reclaim-all.ts';
import { crashDelayOfSession, crashDelayOfTerm } from '../reclaim.ts';
import type { HoldingsSnapshot } from './holdings.ts';

/** The watchdog still has the streams of leasehold, for which the caller may wait. */
const TIMEOUT_MS = 15_000;

/**
 * Releases the lock or term after its crash delay. Never rejects.
 *
 * @param idleMs - how long ago the last process of the command has exited
 */
export async function releaseHoldings(
  { access, sessions, terms }: HoldingsSnapshot,
  idleMs: number,
): Promise<void> {
  const rest = (delayMs: number): number => Math.max(0, delayMs - idleMs);
  try {
    const clock = systemClock();
    const transport = new Transport(await accessOfSnapshot(access), clock);
    const client: DeadClient = {
      sessions: sessions.map((one) => ({ ...one, crashDelayMs: rest(crashDelayOfSession(one)) })),
      terms: terms.map((one) => ({ ...one, crashDelayMs: rest(crashDelayOfTerm(one)) })),
      open: () => Promise.resolve({ transport, clock, namespace: access.namespace }),
    };
    const results = await reclaimAll([client], {
      log: printMessage,
      shutdown: AbortSignal.abort(),
      shutdownTimeoutMs: TIMEOUT_MS,
    });
    const failed = results.find((one) => one.status === 'rejected');
    if (failed) throw failed.reason as Error;
  } catch (error) {
    printMessage(`the lock is freed only after its TTL: ${textOf(error)}`);
  }
}
