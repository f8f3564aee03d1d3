import type { OnceOptions } from '../../../../src/primitives/schedule/options.ts';
import { World } from './world.ts';

/** Sets up a world in which only process `a` has run the job, for `duration` milliseconds. */
export async function withRunningJob(duration: number, options?: OnceOptions) {
  const { world, time, crew } = new World();
  const a = crew.start('a', options);
  await time.advance(duration);
  return { world, time, crew, a };
}
