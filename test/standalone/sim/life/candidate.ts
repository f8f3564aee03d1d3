import { isLeaseholdError } from '../../../../src/util/errors.ts';
import type { Leadership } from '../../../../src/primitives/election/term.ts';
import { lockWorkload, workOnLocks } from './lock-worker.ts';
import { work, type Actor } from './work.ts';

const TIMES = { leaseDuration: '6s', renewDeadline: '4s', retryPeriod: '1s' } as const;
/** A term that expires before most sessions, so that its successor wants a lock on which the holder still relies. */
const SHORT_TIMES = { leaseDuration: '3s', renewDeadline: '2s', retryPeriod: '500ms' } as const;
const EXPECTED = ['REENTRANT', 'CLOSED', 'ABORTED'] as const;
export const MAX_TERM_MS = 30_000;

/**
 * Runs a candidate until it is stopped. In each iteration the candidate campaigns, leads, and then resigns or transfers
 * the leadership.
 *
 * @param locks - the locks that the candidate takes while it leads
 */
export async function runCandidate(
  actor: Actor,
  name: string,
  isRunning: () => boolean,
  locks: readonly string[] = [],
): Promise<void> {
  const { world, process, dice } = actor;
  const election = process.election(name, locks.length > 0 ? SHORT_TIMES : TIMES);
  while (isRunning()) {
    try {
      const term = await process.lead(election);
      world.operations += 1;
      await lead(actor, term, locks);
      // Always resign if the term's signal is aborted, for example after a request to resign. Otherwise choose at
      // random between resigning and transferring the leadership.
      if (term.signal.aborted || dice.chance(0.6)) await term.resign();
      else await term.transfer(dice.pick(world.processes)?.name ?? '');
    } catch (error) {
      if (!EXPECTED.some((code) => isLeaseholdError(error, code))) throw error;
    }
  }
}

async function lead(actor: Actor, term: Leadership, locks: readonly string[]): Promise<void> {
  const { dice } = actor;
  if (locks.length === 0) return work(actor, term, dice.mostlyShort(MAX_TERM_MS));
  // Long terms and short pauses let most faults hit a leader that holds a lock.
  const workload = { ...lockWorkload(dice, locks, {}), think: 50, hold: MAX_TERM_MS / 3 };
  let isLeading = true;
  await Promise.all([
    work(actor, term, dice.between(0, MAX_TERM_MS / 2)).then(() => (isLeading = false)),
    workOnLocks(actor, workload, () => isLeading),
  ]);
}
