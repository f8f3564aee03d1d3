import { linked, unlessAborted, UNWANTED } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { GRACE_MS } from '../../callbacks/stop-monitor.ts';
import type { ScheduleRecord } from '../../protocol/schedule.ts';
import type { StartedRun } from './begin.ts';
import { recordKeptRun } from './record-losses.ts';
import type { ScheduleTarget } from './target.ts';

/** Without this bound, work that never returns would stop its job for good. */
const MAX_KEPT_MS = 15 * 60_000;
/** Work that stops promptly causes no write. */
const FIRST_RAISE_DELAY_MS = 500;
const RAISE_INTERVAL_MS = 60_000;
/** Each limit outlasts the next write by this much, so that a short outage does not end the process. */
const RAISE_SLACK_MS = 30_000;
/** The time that is left for the exit if a write is not confirmed. */
const EXIT_MARGIN_MS = 1_500;

/** Until when other processes wait for a run of this process. That is `atMost` plus a grace period, unless it is kept. */
export class RunDeadline {
  /** On the monotonic clock. */
  at: number;
  /** Whether this process is raising the stored time limit. */
  isKept = false;
  /** The record after the latest raise, if there was one. */
  keptRecord: ScheduleRecord | undefined;
  readonly #target: ScheduleTarget;
  readonly #begun: StartedRun;
  readonly #clock: Clock;
  readonly #passed: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #over = new AbortController();
  #cancelTimer: () => void = () => undefined;

  constructor(target: ScheduleTarget, begun: StartedRun) {
    this.#target = target;
    this.#begun = begun;
    this.#clock = target.context.deps.clock;
    this.at = begun.sentAt + begun.run.atMost + GRACE_MS;
    this.#moveTo(this.at);
  }

  get passed(): Promise<void> {
    return this.#passed.promise;
  }

  /** Called when the run has ended. */
  cancel(): void {
    this.#cancelTimer();
    this.#over.abort(UNWANTED);
  }

  /**
   * Raises the stored time limit while the work continues after `atMost`. Sends one PUT a minute. Resolves when the run
   * has ended, or can no longer be kept. At most the grace period is left then. Never rejects.
   */
  async keep(stop: AbortSignal): Promise<void> {
    const { run, sentAt, attempt } = this.#begun;
    const clock = this.#clock;
    const { signal, unlink } = linked([stop, attempt.session.signal, this.#over.signal]);
    const maxLimit = run.atMost + MAX_KEPT_MS;
    this.isKept = true;
    await pause(clock, FIRST_RAISE_DELAY_MS, signal);
    for (let limit = run.atMost; limit < maxLimit && !signal.aborted;) {
      const ranMs = Math.ceil(clock.now() - sentAt);
      limit = Math.min(maxLimit, ranMs + RAISE_INTERVAL_MS + RAISE_SLACK_MS);
      if (!(await this.#raise(limit, signal))) break;
      this.#moveTo(sentAt + limit + GRACE_MS);
      const wakeAt = sentAt + limit - (limit < maxLimit ? RAISE_SLACK_MS : 0);
      await pause(clock, Math.max(0, wakeAt - clock.now()), signal);
    }
    unlink();
    this.isKept = false;
    // A shutdown does not wait for the raised limit.
    this.#moveTo(Math.min(this.at, clock.now() + GRACE_MS));
  }

  /** Returns whether the limit is known to be stored, in time before the deadline. */
  async #raise(atMost: number, stop: AbortSignal): Promise<boolean> {
    const { run, record } = this.#begun;
    const timeout = new AbortController();
    const { signal, unlink } = linked([stop, timeout.signal]);
    const left = Math.max(0, this.at - EXIT_MARGIN_MS - this.#clock.now());
    const cancel = this.#clock.schedule(left, () => timeout.abort(UNWANTED));
    const kept = { ...run, atMost, keptMs: atMost - run.atMost };
    // After a rejection, the write of the outcome meets the same error and reports it.
    const write = recordKeptRun(this.#target, this.keptRecord ?? record, kept, signal).catch(
      () => undefined,
    );
    const stored = await unlessAborted(write, signal);
    cancel();
    unlink();
    this.keptRecord = stored ?? this.keptRecord;
    return stored !== undefined;
  }

  #moveTo(at: number): void {
    this.at = at;
    this.#cancelTimer();
    if (this.#over.signal.aborted) return;
    const left = Math.max(0, at - this.#clock.now());
    this.#cancelTimer = this.#clock.schedule(left, this.#passed.resolve);
  }
}
