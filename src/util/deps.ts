import type { Clock, Random } from './clock.ts';
import type { Observer, RenewalObserver } from './events.ts';

/** The dependencies that all layers receive by injection, so that no layer uses globals. */
export interface Deps {
  readonly clock: Clock;
  readonly random: Random;
  readonly observe: Observer;
  /** Receives the latency of each successful renewal. Renewals are too frequent to be events. */
  readonly onRenewal?: RenewalObserver | undefined;
}
