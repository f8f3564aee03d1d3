import { wallTimeOf } from '../../../../src/testing/virtual/host.ts';
import type { JobOptions } from '../../../../src/primitives/schedule/options.ts';
import { MACHINES } from '../faults/machines.ts';
import { MANUAL_EDITS } from '../faults/manual-actions.ts';
import { SERVERS } from '../faults/servers.ts';
import { withFaults, type FaultOptions } from '../faults/fault-injector.ts';
import { TickChecker } from '../invariants/ticks.ts';
import { doJob } from '../life/job-worker.ts';
import type { Scenario } from '../scenario.ts';
import { Dice } from '../world/dice.ts';
import type { VirtualProcess } from '../world/process.ts';
import { close, shutDownAndCheck, within } from './ending.ts';

const EVERY_MS = 10_000;
const PROCESSES = 4;
const TTLS = [3, 5, 8];
const FAULTS_MS = 60_000;
const TRIGGER_EVERY_MS = 15_000;
/**
 * The time after the last fault until all effects of faults have ended. It covers the longest possible run of the job,
 * plus twice the longest TTL.
 */
const SETTLED_MS = 90_000;
const CALM_MS = 60_000;
/**
 * The maximum delay between a scheduled time and the start of the run. A process trusts its own clock if that clock is
 * within 2 s of the API server's clock. Clock drift adds further delay.
 */
const MAX_LATE_MS = 6_000;

/** Processes run a scheduled job, first under injected faults and then without. */
export const jobs: Scenario = {
  name: 'jobs',
  // The job, and the session of the process that runs it.
  standingDemand: 2,
  run: async (world, seed) => {
    const dice = new Dice(seed * 6_907);
    const retries = dice.pick([0, 2]) ?? 0;
    const ticks = new TickChecker('report', EVERY_MS, retries);
    const options: JobOptions = {
      retries,
      // The backoff is short, so that all retries of a job that fails immediately finish before the next tick.
      backoff: `${dice.between(10, 500)}ms`,
      every: EVERY_MS,
      atMost: dice.pick([6_000, 25_000]) ?? 0,
      atLeast: dice.pick([0, 2_000]) ?? 0,
      catchUp: dice.pick(['skip', 'last'] as const) ?? 'skip',
    };
    let isCalm = true;
    let started = 0;
    const workers = new Map<VirtualProcess, Promise<void>>();
    const startWorker = (): void => {
      started += 1;
      const process = world.process(`p${started}`, {
        ttl: dice.pick(TTLS) ?? 5,
        skew: dice.between(-300_000, 300_000),
        rate: dice.pick([1, 1, 1.001, 0.99, 1.1, 0.9]) ?? 1,
      });
      const job = { name: 'report', options, ticks, isCalm: () => isCalm };
      const life = doJob({ world, process, dice }, job);
      life.catch((error: unknown) => world.fail(error));
      workers.set(process, life);
    };
    for (let count = 0; count < PROCESSES; count += 1) startWorker();
    for (let round = 0; round < 2; round += 1) {
      isCalm = false;
      const faultOptions: FaultOptions = {
        faults: { ...MACHINES, ...SERVERS, 'label edited': MANUAL_EDITS['label edited'] },
        crashed: (victim) => {
          workers.delete(victim);
          startWorker();
        },
      };
      await withFaults(world, dice, faultOptions, async () => {
        for (let left = FAULTS_MS; left > 0; left -= TRIGGER_EVERY_MS) {
          await world.time.advance(TRIGGER_EVERY_MS);
          const triggering = dice.pick([...workers.keys()]);
          if (!triggering || !dice.chance(0.5)) continue;
          ticks.recordTrigger();
          world.count('job triggered');
          // Ignore errors: the injected faults can make `trigger()` fail.
          triggering.schedules
            .job('report', options)
            .trigger()
            .catch(() => undefined);
        }
      });
      isCalm = true;
      await world.time.advance(SETTLED_MS);
      const from = wallTimeOf(world.time);
      await world.time.advance(CALM_MS);
      ticks.checkFaultFreePeriod(from, wallTimeOf(world.time) - MAX_LATE_MS);
    }
    await close(world, [...workers.keys()]);
    await within(world, 1_000, 'every job ends', Promise.all(workers.values()));
    await shutDownAndCheck(world, workers.keys());
  },
};
