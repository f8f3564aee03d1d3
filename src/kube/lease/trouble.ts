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
/** A change can cut a backoff short, but not below this time. */
const LEAST_RETRY_MS = 100;
/**
 * After the first conflict, the Lease is read again immediately. After further ones, the delay is random, with a limit
 * that doubles between these two values.
 */
const FIRST_CONFLICT_MS = 2;
const MOST_CONFLICT_MS = 500;
/**
 * After a restart, kube-apiserver denies permitted requests until its caches are filled: for seconds, in large clusters
 * for minutes. If the denial lasts longer, the permission was removed.
 */
const LONGEST_DENIAL_MS = 5 * 60_000;
/** After this time without a denial, the next denial starts a new period. */
const DENIAL_PASSED_MS = 60_000;
/** A persistent error is reported again after this time. */
const TELL_AGAIN_MS = 5 * 60_000;
/** A broken connection is reported only if it is not replaced within this time. */
const RECONNECT_MS = 2_000;
/** Waiting calls retry more often than this, so an older failure is considered resolved. */
const RECENT_MS = 30_000;
/** Maximum number of recorded failures; the oldest is dropped first. */
const MOST_REMEMBERED = 1_000;
/** The key for failures of the session, which affect all locks. */
export const OF_SESSION = '';

class Past {
  readonly told = new Map<string, number>();
  #deniedSince = 0;
  #deniedLast = Number.NEGATIVE_INFINITY;

  /** Records a permission denial. Returns for how many milliseconds requests have been denied. */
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
 * The retry policy of one waiting call. It decides which errors are transient, how long to back off, and when to emit
 * the event `api-trouble`.
 */
export class Trouble {
  /** Returns a policy that emits no events, for CLI commands, which report only their result. */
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
  /** Failures of the call's watch or renewals. */
  readonly #pastLooks = new Past();
  /** When the watch or the renewals started failing. */
  #failingSince: number | undefined;

  /**
   * @param options - `what`: the subject for messages, such as `lock invoices`; `most`: the maximum backoff, in
   *   milliseconds; `key`: the key for {@link recentErrorOf}, by default the Lease's name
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

  /** Returns the backoff after a failed request, in milliseconds. Throws if the error is permanent. */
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

  /** Waits for the backoff after a failed request, or until `signal` aborts. */
  async wait(outcome: Failure, action: string, signal?: AbortSignal): Promise<void> {
    await pause(this.#source.parts.clock, this.met(outcome, action), signal);
  }

  /**
   * Like {@link wait}, but returns early when `wakeup` reports a change. It always waits a short time, so that frequent
   * changes do not flood a failing server with requests.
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

  /** Returns the backoff after a conflict, in milliseconds. It grows with each consecutive conflict. */
  conflict(): number {
    const delay = this.#conflict * this.#source.parts.random();
    this.#conflict = Math.min(MOST_CONFLICT_MS, this.#conflict * 2 || FIRST_CONFLICT_MS);
    return delay;
  }

  /** Sends a request until it succeeds, fails permanently, or `signal` aborts. Use it only for idempotent requests. */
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

  /** Reports the failure of a watch, if any. Returns the error if it is permanent. */
  ofWatch({ trouble }: Pick<LeaseView, 'trouble'>): LeaseholdError | undefined {
    return this.#look(trouble, 'watch');
  }

  /** Returns a `LeaseApi` that reports failed renewals. */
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

/** Whether the failure is a normal response of a healthy server: a conflict, a missing Lease, or an expired version. */
function isAnswered(outcome: Failure): boolean {
  return isConflict(outcome) || isMissing(outcome) || outcome.status === 410;
}

/** Returns the latest recent failure for this Lease or the session since `since`, or undefined if there was none. */
export function troubleOf(
  { api, parts }: { readonly api: LeaseApi; readonly parts: Pick<Parts, 'clock'> },
  lease: string,
  since: number,
): LeaseholdError | undefined {
  const from = Math.max(since, parts.clock.now() - RECENT_MS);
  const met = [lease, OF_SESSION].flatMap((key) => api.troubles.get(key) ?? []);
  return met.find(({ at }) => at >= from)?.error;
}
