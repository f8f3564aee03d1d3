import { isAborted } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import type { LeaseholdError } from '../../util/errors.ts';
import type { Parts } from '../../util/parts.ts';
import type { Wakeup } from '../../util/wakeup.ts';
import type { LeaseApi } from './lease-api.ts';
import type { LeaseView } from './lease-view.ts';
import { isConflict, isMissing, type Failure, type Outcome } from '../outcome.ts';
import { errorOf, isTemporary, retryAfterOf } from '../status-error.ts';

const FIRST_RETRY_MS = 20;
const MOST_RETRY_MS = 2_000;
/** A call that is woken by changes still pauses for this time, or for its normal pause if that is shorter. */
const LEAST_RETRY_MS = 100;
/** After the first conflict the Lease is read at once. After further ones it pauses for a random time up to these. */
const FIRST_CONFLICT_MS = 2;
const MOST_CONFLICT_MS = 500;
/**
 * After a restart, kube-apiserver denies permitted requests until its caches are filled: for seconds, in large clusters
 * for minutes. If the denial lasts longer, the permission was removed.
 */
const LONGEST_DENIAL_MS = 5 * 60_000;
/** After this time without a denial, the next one counts as new. */
const DENIAL_PASSED_MS = 60_000;
/** A trouble that lasts is reported again after this time. */
const TELL_AGAIN_MS = 5 * 60_000;
/** A broken connection is reported only if it is not replaced within this time. */
const RECONNECT_MS = 2_000;
/** Waiting calls retry more often than this, so an older failure is over. */
const RECENT_MS = 30_000;
/** The oldest failures are dropped if there are more. */
const MOST_REMEMBERED = 1_000;
/** The key for the failures of the session, which all locks need. */
export const OF_SESSION = '';

class Past {
  readonly told = new Map<string, number>();
  #deniedSince = 0;
  #deniedLast = Number.NEGATIVE_INFINITY;

  /** A permission of this client is denied. Returns since how many milliseconds. */
  denied(now: number): number {
    if (now - this.#deniedLast > DENIAL_PASSED_MS) this.#deniedSince = now;
    this.#deniedLast = now;
    return now - this.#deniedSince;
  }

  permitted(): void {
    this.#deniedLast = Number.NEGATIVE_INFINITY;
  }
}

/**
 * The policy for requests that fail, made for one call that waits: decides which refusals may pass, how long to pause
 * before the next request, and when to report the trouble with the event `api-trouble`.
 */
export class Trouble {
  /** For commands, which report only their result. */
  static silent(
    { api, clock }: { readonly api: LeaseApi; readonly clock: Clock },
    lease: string,
    most?: number,
  ): Trouble {
    const parts = { clock, random: () => 0.5, observe: () => undefined };
    return new Trouble({ api, parts }, lease, most === undefined ? {} : { most });
  }

  readonly #source: { readonly api: LeaseApi; readonly parts: Parts };
  readonly #lease: string;
  readonly #how: { readonly what: string; readonly most: number; readonly key: string };
  #retry = FIRST_RETRY_MS;
  #conflict = 0;
  /** Failures of the call's own requests. */
  readonly #past = new Past();
  /** Failures of its watch or its renewals. */
  readonly #pastLooks = new Past();
  /** Since when the watch or the renewals have failed. */
  #failingSince: number | undefined;

  /**
   * @param how - `what`: for messages, such as `lock invoices`; `most`: the longest pause before it is tried again, in
   * milliseconds; `key`: what {@link troubleOf} looks up, by default the Lease's name
   */
  constructor(
    source: { readonly api: LeaseApi; readonly parts: Parts },
    lease: string,
    how: { readonly what?: string; readonly most?: number; readonly key?: string } = {},
  ) {
    this.#source = source;
    this.#lease = lease;
    this.#how = { what: `Lease ${lease}`, most: MOST_RETRY_MS, key: lease, ...how };
  }

  over(): void {
    this.#retry = FIRST_RETRY_MS;
    this.#conflict = 0;
    this.#past.told.clear();
    this.#past.permitted();
    this.#source.api.troubles.delete(this.#how.key);
  }

  /** Returns the pause after a failed request: milliseconds. Throws if the refusal will not pass. */
  met(outcome: Failure, action: string): number {
    const error = errorOf(outcome, `${action} ${this.#how.what}`);
    if (!this.#mayPass(outcome, this.#past)) throw error;
    this.#tell(error, this.#past);
    const delay = Math.max(
      retryAfterOf(outcome),
      this.#retry * (0.5 + this.#source.parts.random()),
    );
    this.#retry = Math.min(this.#how.most, this.#retry * 2);
    return delay;
  }

  /** Waits until it is worth trying again, or until `signal` aborts. */
  async wait(outcome: Failure, action: string, signal?: AbortSignal): Promise<void> {
    await pause(this.#source.parts.clock, this.met(outcome, action), signal);
  }

  /**
   * Does the same, but also returns when `wakeup` reports a change. It always pauses for a short time, so that frequent
   * changes do not cause many requests to a failing server.
   */
  async waitOrWake(
    outcome: Failure,
    action: string,
    wakeup: Wakeup,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { clock } = this.#source.parts;
    const delay = this.met(outcome, action);
    const least = Math.min(delay, LEAST_RETRY_MS);
    await pause(clock, least, signal);
    await wakeup.sleep(clock, delay - least);
  }

  /** Call it after a conflict. Returns the pause before the next read, in milliseconds, which grows each time. */
  conflict(): number {
    const delay = this.#conflict * this.#source.parts.random();
    this.#conflict = Math.min(MOST_CONFLICT_MS, this.#conflict * 2 || FIRST_CONFLICT_MS);
    return delay;
  }

  /**
   * Sends a request until it succeeds, is refused for good, or `signal` aborts. Only for requests that may be done twice.
   */
  async retry<T>(
    send: () => Promise<Outcome<T>>,
    action: string,
    signal: AbortSignal,
  ): Promise<Outcome<T>> {
    for (;;) {
      const outcome = await send();
      if (outcome.kind === 'done' || isAborted(signal)) return outcome;
      if (!this.#mayPass(outcome, this.#past)) return outcome;
      await this.wait(outcome, action, signal);
    }
  }

  /** Reports the failure of a watch, if any. Returns it if it will not pass. */
  ofWatch({ trouble }: Pick<LeaseView, 'trouble'>): LeaseholdError | undefined {
    return this.#look(trouble, 'watch');
  }

  /** An API for renewals that reports their failures. */
  ofHeartbeat(): LeaseApi {
    const { api } = this.#source;
    const replace: LeaseApi['replace'] = async (lease, limits) => {
      const outcome = await api.replace(lease, limits);
      if (!limits?.signal?.aborted) this.#look(outcome, 'renew');
      return outcome;
    };
    return { ...api, replace };
  }

  #look(outcome: Outcome<unknown> | undefined, action: string): LeaseholdError | undefined {
    if (!outcome || outcome.kind === 'done' || isAnswered(outcome)) {
      if (this.#failingSince !== undefined) this.#source.api.troubles.delete(this.#how.key);
      this.#failingSince = undefined;
      this.#pastLooks.permitted();
      return undefined;
    }
    const now = this.#source.parts.clock.now();
    this.#failingSince ??= now;
    const error = errorOf(outcome, `${action} ${this.#how.what}`);
    if (!this.#mayPass(outcome, this.#pastLooks)) return error;
    const isRefusal = outcome.status !== undefined;
    if (isRefusal || now - this.#failingSince >= RECONNECT_MS) {
      this.#tell(error, this.#pastLooks);
    }
    return undefined;
  }

  #mayPass(outcome: Failure, past: Past): boolean {
    if (outcome.kind === 'unknown' || !outcome.mayPass) return isTemporary(outcome);
    return past.denied(this.#source.parts.clock.now()) < LONGEST_DENIAL_MS;
  }

  #tell(error: LeaseholdError, { told }: Past): void {
    const { api, parts } = this.#source;
    const now = parts.clock.now();
    api.troubles.set(this.#how.key, { error, at: now });
    const [first = this.#how.key] = api.troubles.keys();
    if (api.troubles.size > MOST_REMEMBERED) api.troubles.delete(first);
    if (now - (told.get(error.code) ?? Number.NEGATIVE_INFINITY) < TELL_AGAIN_MS) return;
    told.set(error.code, now);
    parts.observe({ type: 'api-trouble', lease: this.#lease, error: error.message });
  }
}

/** Whether the server works: a conflict, a missing Lease, or an expired version. */
function isAnswered(outcome: Failure): boolean {
  return isConflict(outcome) || isMissing(outcome) || outcome.status === 410;
}

/** The last failure of a call that has waited for this Lease since `since`; undefined if there was none. */
export function troubleOf(
  { api, parts }: { readonly api: LeaseApi; readonly parts: Pick<Parts, 'clock'> },
  lease: string,
  since: number,
): LeaseholdError | undefined {
  const from = Math.max(since, parts.clock.now() - RECENT_MS);
  const met = [lease, OF_SESSION].flatMap((key) => api.troubles.get(key) ?? []);
  return met.find(({ at }) => at >= from)?.error;
}
