import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic } from '../../harness/util/statistics.ts';
import type { Worker } from '../../harness/process/worker.ts';
import type { PeerServer } from '../../harness/databases/peer-server.ts';
import { startClient } from './peer-worker.ts';

/** The pause before the holder is killed. The waiter sends its lock request during this pause. */
const gapMilliseconds = 100;

/** Kills the holder of a lock in a third-party system, and returns the milliseconds until the waiter holds the lock. */
export async function peerDeath(
  server: PeerServer,
  program: string,
  name: string,
  ttlMilliseconds = 0,
): Promise<number> {
  const environment = { PEER_TTL_MILLISECONDS: String(ttlMilliseconds) };
  const holder = startClient(server, program, environment);
  const waiter = startClient(server, program, environment);
  await holder.call('hold', name);
  await waiter.call('wait', name);
  const took = await untilGranted(waiter, name, holder.pid);
  await waiter.stop();
  return took;
}

/** Kills the holder, and returns the milliseconds until the waiter acquires the lock. */
export async function untilGranted(waiter: Worker, name: string, holder: number): Promise<number> {
  await sleep(gapMilliseconds);
  const granted = waiter.call<number>('granted', name);
  const killedAt = monotonic();
  process.kill(holder, 'SIGKILL');
  return (await granted) - killedAt;
}
