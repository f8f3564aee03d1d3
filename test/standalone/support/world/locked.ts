import type { AcquireOptions } from '../../../../src/primitives/hold/options.ts';
import type { HoldSpec } from '../../../../src/primitives/lock/context.ts';
import { World } from './world.ts';

/** The options with which the holder acquires the lock. `world` is an existing simulated cluster to use. */
type LockedOptions<In> = AcquireOptions & { readonly ask?: HoldSpec; readonly world?: In };

/** Sets up a simulated cluster in which process `a` holds lock `x`. */
export async function locked<In extends World>(given: LockedOptions<In> = {}) {
  const { world = new World() as In, ask, ...options } = given;
  const held = await world.time.settled(world.a.acquire('x', options, ask));
  return Object.assign(world, { held });
}

/** Like {@link locked}, and process `b` has waited for the lock for `waitedFor` milliseconds. */
export async function contended<In extends World>(waitedFor: number, given?: LockedOptions<In>) {
  const world = await locked(given);
  const waiting = world.b.acquire('x');
  await world.time.advance(waitedFor);
  return Object.assign(world, { waiting });
}
