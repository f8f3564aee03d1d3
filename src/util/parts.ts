import type { Clock, Random } from './clock.ts';
import type { Observer } from './events.ts';

/** Passed to all layers, which use no globals instead. */
export interface Parts {
  readonly clock: Clock;
  readonly random: Random;
  readonly observe: Observer;
}
