import type { Held } from '../../../../src/primitives/hold/held.ts';
import { runAndRelease } from '../../../../src/primitives/hold/run-inside.ts';
import type { LockAttempt } from '../../../../src/lock-server/client/lock-attempt.ts';
import type { Grant } from '../invariants/claims.ts';
import type { Dice } from '../world/dice.ts';
import {
  randomWorkload,
  acquireRandomly,
  randomPermits,
  type Permits,
  tolerate,
  type Workload,
} from './workload.ts';
import { read, sleep, work, type Actor } from './work.ts';

export const SERVICE = 'orders';
/** The highest limit of the semaphore. */
const PERMITS = 3;
const ONE: Permits = { weight: 1, of: 1 };
/** The shortest TTL that a simulated server gives its clients. */
const MIN_TTL_MS = 6_000;

interface ClientWorkload extends Workload {
  readonly semaphores: readonly string[];
  readonly reads: number;
  readonly limits: number;
}

export function clientWorkload(
  dice: Dice,
  locks: readonly string[],
  semaphores: readonly string[],
): ClientWorkload {
  return {
    ...randomWorkload(dice, locks, [20, 500, 3_000], [5, 1_000, 20_000]),
    semaphores,
    reads: dice.pick([0, 0.6]) ?? 0,
    limits: dice.pick([0, 0.3]) ?? 0,
  };
}

type Mode = 'exclusive' | 'shared' | 'permit';

/** Acquires and releases locks of the lock servers until it is stopped. */
export async function workOnServer(
  actor: Actor,
  workload: ClientWorkload,
  isRunning: () => boolean,
): Promise<void> {
  const { world, process, dice } = actor;
  while (isRunning()) {
    await sleep(process, dice.mostlyShort(workload.think));
    try {
      await workOnce(actor, workload);
    } catch (error) {
      tolerate(error);
    }
    world.operations += 1;
  }
}

async function workOnce(actor: Actor, workload: ClientWorkload): Promise<void> {
  const { process, dice } = actor;
  const { locks, semaphores, reads, hold } = workload;
  const name = dice.pick([...locks, ...semaphores]) ?? 'x';
  const isPermit = semaphores.includes(name);
  const mode = isPermit ? 'permit' : dice.chance(reads) ? 'shared' : 'exclusive';
  const permits = isPermit ? randomPermits(dice, PERMITS) : ONE;
  const label = `${SERVICE}/${name}`;
  const over = process.waits(label);
  let held;
  try {
    held = await take(actor, name, mode, permits, workload);
  } finally {
    over();
  }
  if (!held) return;
  tracked(actor, label, held, mode, permits);
  const task = (): Promise<void> =>
    (mode === 'exclusive' ? work : read)(actor, held, dice.random() * hold);
  if (dice.chance(0.4)) return asCallback(actor, held, task);
  await task();
  if (mode === 'exclusive' && reads > 0 && held.valid && dice.chance(0.3)) {
    process.stopsWorking(held);
    const reading = await process.server(SERVICE).readWriteLock(name).downgrade(held);
    tracked(actor, label, reading, 'shared', ONE, held.fence);
    await read(actor, reading, dice.mostlyShort(hold));
    await reading.release();
  }
  await held.release();
}

/** Ends like `lock.run()`, so the client knows when the task is over. If the lock is lost, the task takes a while to stop. */
function asCallback(
  { process, dice }: Actor,
  held: Held,
  task: () => Promise<void>,
): Promise<void> {
  return runAndRelease(undefined, held, async () => {
    await task();
    if (!held.valid) await sleep(process, dice.mostlyShort(MIN_TTL_MS));
    process.stopsWorking(held);
  });
}

function take(
  actor: Actor,
  name: string,
  mode: Mode,
  { weight: permits, of }: Permits,
  workload: ClientWorkload,
): Promise<Held | undefined> {
  const server = actor.process.server(SERVICE);
  const isLimited = actor.dice.chance(workload.limits);
  const both = server.readWriteLock(name);
  if (mode !== 'permit') {
    const lock = mode === 'shared' ? both.read : both.write;
    return acquireRandomly(actor, workload, isLimited, {
      tryAcquire: (options) => lock.tryAcquire(options),
      acquire: (options) => lock.acquire(options),
    });
  }
  const semaphore = server.semaphore(name, { permits: of });
  return acquireRandomly(actor, workload, isLimited, {
    tryAcquire: (options) => semaphore.tryAcquire({ ...options, permits }),
    acquire: (options) => semaphore.acquire({ ...options, permits }),
  });
}

/**
 * Registers the held lock with the invariant checkers.
 *
 * @param granted - the fence of the original grant, before any downgrade to a read lock
 */
function tracked(
  { world, process }: Actor,
  name: string,
  held: Held,
  mode: Mode,
  { weight, of }: Permits,
  granted = held.fence,
): void {
  const { registry, time } = world;
  const { entry: lockAttempt } = held as unknown as { readonly entry: LockAttempt };
  const attempt = lockAttempt.id;
  world.progress.granted(name, { at: time.now, process: process.name, attempt });
  const claim: Grant = {
    name,
    who: `${process.name} (${attempt}, ${held.fence})`,
    fence: held.fence,
    // Compute the validity here instead of reading `held.valid`. That getter has side effects, which would change the
    // behaviour of the simulated process.
    isRelied: () =>
      process.alive &&
      lockAttempt.hold === held &&
      lockAttempt.state === 'holds' &&
      process.host.localOf(time.now) < lockAttempt.validUntil,
    ...(mode === 'exclusive' ? {} : { beside: { mode, weight, limit: of } }),
    get isStolen() {
      return registry.isStolen(attempt) || registry.isTaken(attempt, granted);
    },
  };
  process.holds(held, claim, MIN_TTL_MS);
}
