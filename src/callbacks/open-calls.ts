import { addSharedListener, removeSharedListener } from '../util/abort-listeners.ts';
import type { Clock } from '../util/clock.ts';
import type { CallOrigin, OpenCall } from '../util/deps.ts';
import { closed } from '../util/errors.ts';

/** A wait or hold of this age is no short request. Long work needs the rest of the grace period to stop. */
const MAX_AGE_MS = 5_000;

interface Registration extends CallOrigin {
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
  readonly #calls = new Map<OpenCall, Registration>();
  #signaledAt: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(call: OpenCall, { since, scopes }: CallOrigin, startedAt: number): void {
    const registration = { since, scopes, startedAt };
    if (this.#signaledAt === undefined) this.#calls.set(call, registration);
    // The hold that follows an earlier wait.
    else if (since < this.#signaledAt) this.#scheduleStop(call, registration);
  }

  delete(call: OpenCall): void {
    this.#calls.get(call)?.cancelStop?.();
    this.#calls.delete(call);
  }

  onSignal(): void {
    this.#signaledAt = this.#clock.now();
    for (const [call, registration] of this.#calls) this.#scheduleStop(call, registration);
  }

  #scheduleStop(call: OpenCall, registration: Registration): void {
    const { startedAt, scopes } = registration;
    const signals = scopes.filter(({ isRunning }) => isRunning).map(({ signal }) => signal);
    const stop = (): void => {
      this.delete(call);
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
    this.#calls.set(call, registration);
  }
}
