import { isLeaseholdError } from '../../../../src/util/errors.ts';
import type { HoldSpec } from '../../../../src/primitives/lock/context.ts';
import type { Held } from '../../../../src/primitives/hold/held.ts';
import type { Dice } from '../world/dice.ts';
import {
  randomWorkload,
  acquireRandomly,
  randomPermits,
  tolerate,
  type Workload,
} from './workload.ts';
import { read, sleep, work, type Actor } from './work.ts';

interface LockWorkload extends Workload {
  /** The probability that a lock is acquired in shared mode. */
  readonly reads: number;
  /** How many permits there are, if the locks are semaphores. */
  readonly permits: number;
  /** The probability that a lock is acquired with the `atMost` option, which limits how long the lock is held. */
  readonly limits: number;
}

export function lockWorkload(
  dice: Dice,
  locks: readonly string[],
  {
    reads = 0,
    permits = 0,
    limits = 0,
    isBusy = false,
  }: Partial<LockWorkload> & { isBusy?: boolean },
): LockWorkload {
  const workload = isBusy
    ? randomWorkload(dice, locks, [1, 50], [5, 20, 60])
    : randomWorkload(dice, locks, [50, 1_000, 3_000], [20, 500, 3_000, 8_000]);
  return { ...workload, reads, permits, limits };
}

/** Acquires and releases locks until it is stopped. */
export async function workOnLocks(
  actor: Actor,
  workload: LockWorkload,
  isRunning: () => boolean,
): Promise<void> {
  const { world, process, dice } = actor;
  while (isRunning()) {
    await sleep(process, dice.mostlyShort(workload.think));
    const lock = dice.pick(workload.locks) ?? 'x';
    const spec = randomSpec(workload, dice);
    try {
      const held = await take(actor, lock, workload, spec);
      if (held) {
        await (spec ? read : work)(actor, held, dice.mostlyShort(workload.hold));
        if (!spec && workload.reads > 0 && held.valid && dice.chance(0.3)) {
          const reading = await process.downgrade(lock, held);
          await read(actor, reading, dice.mostlyShort(workload.hold));
          await reading.release();
        }
        await held.release();
      }
    } catch (error) {
      tolerate(error);
    }
    world.operations += 1;
  }
}

function take(
  actor: Actor,
  lock: string,
  workload: LockWorkload,
  spec: HoldSpec | undefined,
): Promise<Held | undefined> {
  const { process, dice } = actor;
  const isLimited = workload.limits > 0 && dice.chance(workload.limits);
  return acquireRandomly(actor, workload, isLimited, {
    tryAcquire: (options) => ignoreForbidden(process.tryAcquire(lock, options, spec)),
    acquire: (options) => {
      const taking = process.acquire(lock, options, spec);
      return options.timeout === undefined ? taking : ignoreForbidden(taking);
    },
  });
}

/** Chooses the mode of the next acquisition; undefined means exclusive. */
function randomSpec({ reads, permits }: LockWorkload, dice: Dice): HoldSpec | undefined {
  if (permits > 0) return { mode: 'permit', ...randomPermits(dice, permits) };
  return reads > 0 && dice.chance(reads) ? { mode: 'shared' } : undefined;
}

/**
 * Returns undefined if the acquisition fails with `FORBIDDEN`. A restarted API server briefly responds with 403.
 * `tryAcquire` may then report this error, and so may an `acquire` with a timeout.
 */
async function ignoreForbidden(taking: Promise<Held | undefined>): Promise<Held | undefined> {
  try {
    return await taking;
  } catch (error) {
    if (!isLeaseholdError(error, 'FORBIDDEN')) throw error;
    return undefined;
  }
}
