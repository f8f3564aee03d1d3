import type { Clock, Random } from './clock.ts';
import type { Observer } from './events.ts';

/** The dependencies that all layers receive by injection, so that no layer uses globals. */
export interface Deps {
  readonly clock: Clock;
  readonly random: Random;
  readonly observe: Observer;
}
