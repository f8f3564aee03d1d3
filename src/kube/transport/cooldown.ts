import { pause } from '../../util/clock.ts';
import type { Deps } from '../../util/deps.ts';
import type { ServerHealth } from './server-health.ts';
import { Urgency } from './urgency.ts';

/**
 * The latency below which a client returns, and its longest pause between two probes. Most signals only announce a
 * shutdown, and a fleet that passes them can stay down if it returns at any latency.
 */
const UNLIMITED_WAIT = { latencyMs: 1_000, pauseMs: 12_000 };
const LIMITED_WAIT = { latencyMs: 3_000, pauseMs: 2_000 };
/** A caller keeps this much of its timeout: enough for two of the slowest writes that a default session survives. */
const RESERVE_MS = 15_000;
/** The accepted latency grows by this fraction of the wait, because the server may stay slow. */
const TOLERANCE_GROWTH = 1 / 20;
/** A pause lasts up to this multiple of the latency, so the probes of a fleet leave the server time for its backlog. */
const PAUSE_FACTOR = 6;
/** A wait ends this soon after the congestion, or after a caller with a limit has come. */
const STEP_MS = 500;

/** Sends a probe of its own, because one that has waited through a stall would overstate the backlog. */
type Probe = (urgency: Urgency, signal: AbortSignal) => Promise<unknown>;

/**
 * Spreads the return of a fleet to a congested API server. If all clients replaced their sessions at once, the new ones
 * would expire too. So each client probes at random times, and returns when the server responds soon enough.
 */
export class Cooldown {
  readonly #deps: Pick<Deps, 'clock' | 'random'>;
  readonly #health: ServerHealth;
  readonly #probe: Probe;
  #running: { readonly ended: Promise<void>; readonly waiters: Urgency[] } | undefined;

  constructor(deps: Pick<Deps, 'clock' | 'random'>, health: ServerHealth, probe: Probe) {
    this.#deps = deps;
    this.#health = health;
    this.#probe = probe;
  }

  /** Concurrent calls share their probes. All end as soon as one may return, or when the `signal` of the first aborts. */
  async wait(waiter: Urgency, signal: AbortSignal): Promise<void> {
    this.#running?.waiters.push(waiter);
    if (!this.#holdsBack(waiter) || this.#health.backlogMs < limitsOf(waiter).latencyMs) return;
    const waiters = [waiter];
    this.#running ??= {
      waiters,
      ended: this.#run(
        Urgency.combine(() => waiters),
        signal,
      ).finally(() => (this.#running = undefined)),
    };
    await this.#running.ended;
  }

  #holdsBack({ earliestDueAt }: Urgency): boolean {
    const timeLeftMs = earliestDueAt - this.#deps.clock.now();
    return this.#health.state === 'congested' && timeLeftMs > RESERVE_MS;
  }

  async #run(urgency: Urgency, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    const since = clock.now();
    const isNeeded = (): boolean => !signal.aborted && this.#holdsBack(urgency);
    while (isNeeded()) {
      const toleranceMs = TOLERANCE_GROWTH * (clock.now() - since);
      const probed = new AbortController();
      void this.#probe(urgency, signal).then(() => probed.abort());
      while (isNeeded() && !probed.signal.aborted) await pause(clock, STEP_MS, probed.signal);
      const { backlogMs } = this.#health;
      if (backlogMs < limitsOf(urgency).latencyMs + toleranceMs) return;
      const endedAt = clock.now();
      const share = random();
      const pauseMs = (): number =>
        share * Math.min(PAUSE_FACTOR * backlogMs, limitsOf(urgency).pauseMs);
      while (isNeeded() && clock.now() < endedAt + pauseMs()) await pause(clock, STEP_MS, signal);
    }
  }
}

function limitsOf({ canWait }: Urgency): typeof LIMITED_WAIT {
  return canWait ? UNLIMITED_WAIT : LIMITED_WAIT;
}
