import type { ScheduledRun } from '../../../../src/primitives/schedule/live-run.ts';
import type { JobOptions } from '../../../../src/primitives/schedule/options.ts';
import type { ProcessOptions, VirtualProcess } from '../../sim/world/process.ts';
import type { World } from './world.ts';

/** The time until the first tick of a job that runs every minute. Virtual time starts 20 s before a full minute. */
export const UNTIL_FIRST_MS = 20_000;
export const EVERY_MINUTE: JobOptions = { every: '1m', atMost: '30s' };

interface RunLog {
  readonly by: string;
  readonly tick: string;
  readonly at: number;
  readonly fence: bigint;
}

/** A set of processes that run the same job, and a log of their runs. */
export class JobRunners {
  readonly world: World;
  readonly done: RunLog[] = [];
  readonly loops: Promise<void>[] = [];

  constructor(world: World) {
    this.world = world;
  }

  start(name: string, options = EVERY_MINUTE, how: ProcessOptions = {}): VirtualProcess {
    const process = this.world.process(name, how);
    const job = process.schedules.job('report', options);
    const run = (its: ScheduledRun): unknown => {
      this.note(name, its);
      return this.work(name, its);
    };
    this.loops.push(job.run(run));
    return process;
  }

  /** The callback that each run executes. Tests can replace it. */
  work: (by: string, run: ScheduledRun) => unknown = () => undefined;

  note(by: string, { tick, fence }: ScheduledRun): void {
    this.done.push({ by, tick: tick.toISOString().slice(11, 19), at: this.world.time.now, fence });
  }

  get ticks(): string[] {
    return this.done.map(({ tick }) => tick);
  }

  /** Advances time by `duration` milliseconds, and returns all ticks that have been run so far. */
  async ticksAfter(duration: number): Promise<string[]> {
    await this.world.time.advance(duration);
    return this.ticks;
  }

  annotation(
    part: 'run' | 'last' | 'plan' | 'earlier' | 'request',
  ): Record<string, unknown> | undefined {
    const text = this.world.store.peek('report')?.metadata.annotations;
    const found = text?.[`schedule.leasehold.dev/${part}`];
    return found === undefined ? undefined : (JSON.parse(found) as Record<string, unknown>);
  }
}
