import type { Leasehold } from '../../client/leasehold.ts';
import { isTemporaryError } from '../../kube/status-error.ts';
import type { HeldAll } from '../../primitives/hold/held-all.ts';
import type { LockAll } from '../../primitives/hold/lock-all.ts';
import type { Obstacle } from '../../primitives/lock/expiring/overdue-holders.ts';
import { pause } from '../../util/clock.ts';
import { isError, isLeaseholdError, LeaseholdError } from '../../util/errors.ts';
import { confirmEnd, endMetadata, type StatedEnd } from './stated-end.ts';

/** How long a call waits for the API server, beyond its retries. A Redis client queues its commands too. */
const MAX_OUTAGE_MS = 60_000;
const RETRY_MS = 250;
/** A slower read suggests that the retries have passed in a stall of the API server. */
const STALL_MS = 1_000;

/**
 * Programs read a failure as "another process does the work". So a call that cannot tell waits for the API server, or
 * for the proof of a death, and then starts its own retries again.
 *
 * @param timeout - the time of the call's own retries, in milliseconds
 * @returns undefined if a holder has one of the locks
 * @throws LeaseholdError for any other failure
 */
export async function acquireUnlessHeld(
  client: Leasehold,
  locks: LockAll,
  timeout: number,
  end: StatedEnd,
): Promise<HeldAll | undefined> {
  const { clock } = client;
  const { overdueHolders } = client.expiringLocks;
  const alive = new Set<string>();
  let deadline = clock.now() + timeout + MAX_OUTAGE_MS;
  let wasOverdue = false;
  for (;;) {
    try {
      const found = await attempt(client, locks, timeout, end, alive);
      if (found === 'holder') return undefined;
      if (typeof found === 'object') return found;
      if (clock.now() >= deadline) throw timedOut(found);
      if (found === 'none') continue;
      // A death takes a TTL to prove, which may be longer than an outage is tolerated.
      if (wasOverdue) await pause(clock, RETRY_MS);
      else deadline += client.ttlMs;
      wasOverdue = true;
      const waits = locks.names.map((name) => overdueHolders.wait(name, deadline));
      for (const id of (await Promise.all(waits)).flat()) alive.add(id);
    } catch (error) {
      if (!isTransient(error) || clock.now() >= deadline) throw error;
      await pause(clock, RETRY_MS);
    }
  }
}

/** Uses the call's own retries, and then finds out why they have failed. */
async function attempt(
  client: Leasehold,
  locks: LockAll,
  timeout: number,
  end: StatedEnd,
  alive: ReadonlySet<string>,
): Promise<HeldAll | Obstacle> {
  const { clock } = client;
  const { overdueHolders } = client.expiringLocks;
  const options = { metadata: endMetadata(client, end) };
  const held = await (timeout === 0
    ? locks.tryAcquire(options)
    : locks.acquire({ ...options, timeout }).catch(unlessTimedOut));
  if (held) return (await confirmEnd(client, held, end)) ? held : 'none';
  if (timeout === 0 && locks.names.some((name) => overdueHolders.isHeldHere(name))) return 'holder';
  const sentAt = clock.now();
  const found = await Promise.all(locks.names.map((name) => overdueHolders.obstacle(name, alive)));
  if (found.includes('holder'))
    return timeout > 0 && clock.now() - sentAt > STALL_MS ? 'none' : 'holder';
  if (found.includes('overdue holder')) return 'overdue holder';
  // The holder that has refused a single try has finished since. Another try could repeat its work.
  return timeout === 0 ? 'holder' : 'none';
}

/** Rethrows the error, unless it is a timeout that no failed request has caused. */
function unlessTimedOut(error: unknown): undefined {
  let cause = error;
  while (isLeaseholdError(cause, 'TIMEOUT') && isError(cause.cause)) cause = cause.cause;
  if (!isLeaseholdError(cause, 'TIMEOUT')) throw error;
  return undefined;
}

/** `LOST` means that the session has expired between the grants of two locks. */
function isTransient(error: unknown): boolean {
  return (
    isTemporaryError(error) || isLeaseholdError(error, 'TIMEOUT') || isLeaseholdError(error, 'LOST')
  );
}

function timedOut(obstacle: Obstacle): LeaseholdError {
  const cause =
    obstacle === 'none'
      ? 'the API server has not granted it in time: check its health and latency'
      : 'its holder seems dead, but the session has not expired yet: try again later';
  return new LeaseholdError('TIMEOUT', cause);
}
