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
      // A leader that was asked to resign does so now that its work has ended.
      if (term.signal.aborted || dice.chance(0.6)) await term.resign();
      else await term.transfer(dice.pick(world.processes)?.name ?? '');
    } catch (error) {
      if (!EXPECTED.some((code) => isLeaseholdError(error, code))) throw error;
    }
  }
}
