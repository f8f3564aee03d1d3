import type { OnceOptions } from '../../../../src/primitives/schedule/options.ts';
import { World } from './world.ts';

/** Process `a` has had the job for so many milliseconds, and nobody else. */
export async function hired(duration: number, options?: OnceOptions) {
  const { world, time, crew } = new World();
  const a = crew.hire('a', options);
  await time.advance(duration);
  return { world, time, crew, a };
}
