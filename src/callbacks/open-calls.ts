import { addSharedListener, removeSharedListener } from '../util/abort-listeners.ts';
import type { Clock } from '../util/clock.ts';
import type { CallOrigin, OpenCall } from '../util/deps.ts';
import { Deque } from '../util/deque.ts';
import { closed } from '../util/errors.ts';

/** A wait or hold of this age is no short request. Long work needs the rest of the grace period to stop. */
const MAX_AGE_MS = 5_000;

interface Registration extends CallOrigin {
  readonly call: OpenCall;
  /** When the wait or the hold began. */
  readonly startedAt: number;
  cancelStop?: () => void;
}

/**
 * The waits and holds of one client. After a signal that the application handles, those whose call preceded the signal
 * are told to stop: when they are 5 s old, or with the work that encloses them.
 */
export class OpenCalls {
  readonly #clock: Clock;
  /** A Map that changes with each call would double the cost of a local handover, in garbage collection. */
  readonly #calls = new Deque<Registration>();
  #signaledAt: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call the returned function when the wait or the hold has ended. */
  add(call: OpenCall, { since, scopes }: CallOrigin, startedAt: number): () => void {
    const registration: Registration = { call, since, scopes, startedAt };
    const remove = this.#signaledAt === undefined ? this.#calls.push(registration) : undefined;
    // The hold that follows an earlier wait.
    if (since < (this.#signaledAt ?? -Infinity)) this.#scheduleStop(registration);
    return () => {
      remove?.();
      registration.cancelStop?.();
    };
  }

  onSignal(): void {
    this.#signaledAt = this.#clock.now();
    for (const registration of this.#calls.drain()) this.#scheduleStop(registration);
  }

  #scheduleStop(registration: Registration): void {
    const { call, startedAt, scopes } = registration;
    const signals = scopes.filter(({ isRunning }) => isRunning).map(({ signal }) => signal);
    const stop = (): void => {
      registration.cancelStop?.();
      call.stop(closed());
    };
    const isDue = signals.some(({ aborted }) => aborted);
    const delay = isDue ? 0 : Math.max(0, startedAt + MAX_AGE_MS - this.#clock.now());
    const cancelTimer = this.#clock.schedule(delay, stop);
    for (const signal of signals) addSharedListener(signal, stop);
    registration.cancelStop = () => {
      cancelTimer();
      for (const signal of signals) removeSharedListener(signal, stop);
    };
  }
}
