import type { JobOptions } from '../../../../src/primitives/schedule/options.ts';
import { World } from './world.ts';

/** Sets up a simulated cluster, starts a scheduled job in process `a`, and advances time by `duration` milliseconds. */
export async function withRunningJob(duration: number, options?: JobOptions) {
  const { world, time, crew } = new World();
  const a = crew.start('a', options);
  await time.advance(duration);
  return { world, time, crew, a };
}
