import { isLeaseholdError } from '../../../../src/util/errors.ts';
import { work, type Actor } from './work.ts';

const TIMES = { leaseDuration: '6s', renewDeadline: '4s', retryPeriod: '1s' } as const;
const EXPECTED = ['REENTRANT', 'CLOSED', 'ABORTED'] as const;

/** Repeatedly campaigns, leads, and then resigns or transfers the leadership, until it is stopped. */
export async function runCandidate(
  actor: Actor,
  name: string,
  isRunning: () => boolean,
): Promise<void> {
  const { world, process, dice } = actor;
  const election = process.election(name, TIMES);
  while (isRunning()) {
    try {
      const term = await process.lead(election);
      world.operations += 1;
      await work(actor, term, dice.mostlyShort(30_000));
      // Always resign if the term's signal has aborted, as it does after a request to resign. Otherwise resign or
      // transfer at random.
      if (term.signal.aborted || dice.chance(0.6)) await term.resign();
      else await term.transfer(dice.pick(world.processes)?.name ?? '');
    } catch (error) {
      if (!EXPECTED.some((code) => isLeaseholdError(error, code))) throw error;
    }
  }
}
