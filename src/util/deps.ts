import type { Clock, Random } from './clock.ts';
import type { Observer } from './events.ts';

/** Dependencies that are injected into all layers instead of globals. */
export interface Deps {
  readonly clock: Clock;
  readonly random: Random;
  readonly observe: Observer;
}
