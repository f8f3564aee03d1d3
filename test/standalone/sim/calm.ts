import type { World } from './world/world.ts';

const LOOK_EVERY_MS = 200;

/** Looks, again and again while nothing fails, whether what must hold then does. */
export class Calm {
  /** Since when nothing fails; undefined while it does. */
  since: number | undefined;

  /** @param look - called with the moment from which on it counts: what was sent before that has landed */
  constructor(world: World, look: (now: number, since: number) => void) {
    const again = (): void => {
      const { since } = this;
      if (since !== undefined) {
        world.check(() => look(world.time.now, Math.max(since, world.lastLanding)));
      }
      world.time.schedule(LOOK_EVERY_MS, again);
    };
    again();
  }
}
