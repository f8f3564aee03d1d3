import { isLeaseholdError } from '../../../../src/util/errors.ts';
import type { HoldSpec } from '../../../../src/primitives/lock/context.ts';
import type { Held } from '../../../../src/primitives/lock/held.ts';
import type { Dice } from '../world/dice.ts';
import { habitsOf, takeSomehow, tolerate, type Habits } from './habits.ts';
import { read, sleep, work, type Actor } from './work.ts';

interface LockHabits extends Habits {
  /** The probability that a lock is acquired in shared mode. */
  readonly reads: number;
  /** How many permits there are, if the locks are semaphores. */
  readonly permits: number;
  /** The probability that a hold is limited by `atMost`. */
  readonly limits: number;
}

export function lockHabits(
  dice: Dice,
  locks: readonly string[],
  { reads = 0, permits = 0, limits = 0 }: Partial<LockHabits>,
): LockHabits {
  const habits = habitsOf(dice, locks, [50, 1_000, 3_000], [20, 500, 3_000, 8_000]);
  return { ...habits, reads, permits, limits };
}

/** Acquires and releases locks until it is stopped. */
export async function workOnLocks(
  actor: Actor,
  habits: LockHabits,
  goesOn: () => boolean,
): Promise<void> {
  const { world, process, dice } = actor;
  while (goesOn()) {
    await sleep(process, dice.mostlyShort(habits.think));
    const lock = dice.pick(habits.locks) ?? 'x';
    const ask = askOf(habits, dice);
    try {
      const held = await take(actor, lock, habits, ask);
      if (held) {
        await (ask ? read : work)(actor, held, dice.mostlyShort(habits.hold));
        if (!ask && habits.reads > 0 && held.valid && dice.chance(0.3)) {
          const reading = await process.downgrade(lock, held);
          await read(actor, reading, dice.mostlyShort(habits.hold));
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
  habits: LockHabits,
  ask: HoldSpec | undefined,
): Promise<Held | undefined> {
  const { process, dice } = actor;
  const isLimited = habits.limits > 0 && dice.chance(habits.limits);
  return takeSomehow(actor, habits, isLimited, {
    tryAcquire: (options) => orRefused(process.tryAcquire(lock, options, ask)),
    acquire: (options) => {
      const taking = process.acquire(lock, options, ask);
      return options.timeout === undefined ? taking : orRefused(taking);
    },
  });
}

/** Chooses the mode of the next acquisition; undefined means exclusive. */
function askOf({ reads, permits }: LockHabits, dice: Dice): HoldSpec | undefined {
  if (permits > 0) return { mode: 'permit', weight: 1 + dice.below(permits), of: permits };
  return reads > 0 && dice.chance(reads) ? { mode: 'shared' } : undefined;
}

/** Tolerates `FORBIDDEN`: a call with limited waiting reports the 403 of an API server that has just restarted. */
async function orRefused(taking: Promise<Held | undefined>): Promise<Held | undefined> {
  try {
    return await taking;
  } catch (error) {
    if (!isLeaseholdError(error, 'FORBIDDEN')) throw error;
    return undefined;
  }
}
