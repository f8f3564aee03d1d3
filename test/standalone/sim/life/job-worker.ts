import type { ScheduledRun } from '../../../../src/primitives/schedule/live-run.ts';
import type { JobOptions } from '../../../../src/primitives/schedule/options.ts';
import type { Grant } from '../invariants/claims.ts';
import type { TickChecker } from '../invariants/ticks.ts';
import { send, sleep, type Actor } from './work.ts';

/** A scheduled job that several processes run. */
export interface JobSpec {
  readonly name: string;
  readonly options: JobOptions;
  readonly ticks: TickChecker;
  /**
   * Whether fault injection has stopped. Without faults, each run of the job is short, and stops as soon as the run
   * becomes invalid.
   */
  readonly isCalm: () => boolean;
}

/** Runs the job until the process is closed. The work writes to a resource that checks fencing tokens. */
export function doJob(actor: Actor, { name, options, ticks, isCalm }: JobSpec): Promise<void> {
  const { world, process } = actor;
  const work = async (run: ScheduledRun): Promise<void> => {
    world.operations += 1;
    const who = `${process.name} (${run.fence})`;
    const claim: Grant = {
      name: `job ${name}`,
      who,
      fence: run.fence,
      isRelied: () => process.alive && process.host.peek(() => run.valid),
      isStolen: false,
    };
    world.check(() => {
      ticks.begin(run.tick.getTime(), who, run.tryNumber);
      world.invariants.granted(claim);
    });
    const ended = (end: 'done' | 'failed'): void => {
      if (isCalm() && process.host.peek(() => run.valid)) ticks.end(run.tick.getTime(), end);
    };
    try {
      await write(actor, run, claim, isCalm);
      ended('done');
    } catch (error) {
      ended('failed');
      throw error;
    } finally {
      world.invariants.ended(claim);
    }
  };
  return process.schedules.job(name, options).run(work);
}

/** The job's work: repeatedly checks that the run is still valid, and then writes. */
async function write(
  actor: Actor,
  run: ScheduledRun,
  claim: Grant,
  isCalm: () => boolean,
): Promise<void> {
  const { world, process, dice } = actor;
  const { host } = process;
  const end = host.now() + (isCalm() ? 1_000 : dice.mostlyShort(30_000));
  const ignoresLoss = !isCalm() && dice.chance(0.1);
  while (host.now() < end || (ignoresLoss && !isCalm())) {
    if (run.valid) {
      world.check(() => world.invariants.used(claim));
      send(actor, claim);
    } else if (!ignoresLoss) {
      return;
    }
    await sleep(process, dice.between(50, 1_000));
  }
  if (dice.chance(0.3)) throw new Error('it did not work');
}
