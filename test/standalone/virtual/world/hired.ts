import type { OnceOptions } from '../../../../src/primitives/schedule/options.ts';
import { World } from './world.ts';

/** Sets up a world in which only process `a` has run the job, for `duration` milliseconds. */
export async function hired(duration: number, options?: OnceOptions) {
  const { world, time, crew } = new World();
  const a = crew.hire('a', options);
  await time.advance(duration);
  return { world, time, crew, a };
}
