import { Violation } from '../invariants/violation.ts';
import { sleep, type Actor } from './work.ts';
import { tolerate } from './workload.ts';

const TIMEOUT_MS = 1_000;
/** How long a `tryAcquire` of a free lock may take, whatever the API server does. */
const MAX_TRY_MS = 10_000;

export interface Traffic {
  readonly callsPerSecond: number;
  /** The number of different locks. No other process uses them. */
  readonly names: number;
  /** The probability that a call is a `tryAcquire`. */
  readonly tries: number;
}

/** Simulates a server that takes a lock for each request. Calls arrive at a fixed rate, however long they take. */
export async function serveRequests(
  actor: Actor,
  traffic: Traffic,
  isRunning: () => boolean,
): Promise<void> {
  const { world, process, dice } = actor;
  for (let call = 0; isRunning(); call += 1) {
    const lock = `order-${process.name}-${call % traffic.names}`;
    serveRequest(actor, lock, dice.chance(traffic.tries))
      .catch(tolerate)
      .catch((error: unknown) => world.fail(error));
    world.operations += 1;
    await sleep(process, 1_000 / traffic.callsPerSecond);
  }
}

async function serveRequest(
  { world, process, dice }: Actor,
  lock: string,
  isTry: boolean,
): Promise<void> {
  const cancel = world.time.schedule(MAX_TRY_MS, () => {
    world.fail(new Violation('stuck', `${lock}: a call has not ended after ${MAX_TRY_MS} ms`));
  });
  const taking = isTry ? process.tryAcquire(lock) : process.acquire(lock, { timeout: TIMEOUT_MS });
  const held = await taking.finally(cancel);
  if (!held) return;
  await sleep(process, dice.mostlyShort(100));
  await held.release();
}
