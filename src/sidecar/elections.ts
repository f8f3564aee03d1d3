import { linked, reasonOf, rejectOnAbort } from '../util/abort.ts';
import { pause, type Clock } from '../util/clock.ts';
import { milliseconds, type Duration } from '../util/duration.ts';
import { isLeaseholdError, LeaseholdError } from '../util/errors.ts';
import type { Election, Leadership, Leasehold } from '../index.ts';
import type { Grant, ClaimSpec } from './claim.ts';

/**
 * How long to wait for the result of a campaign. A takeover from a dead leader takes the lease duration of 15 s, so
 * this is longer.
 */
const OUTCOME_TIMEOUT_MS = 20_000;
const MIN_POLL_MS = 100;
const MAX_POLL_MS = 2_000;

/** Parameters of the HTTP operation `campaign`. */
export interface CampaignRequest {
  readonly name: string;
  readonly wait: Duration;
}

export function electionOf(name: string): string {
  return `election ${name}`;
}

/**
 * Resolves when this candidate is unlikely to win soon: either another process leads and seems alive, or
 * `OUTCOME_TIMEOUT_MS` has passed. The caller aborts `signal` when the candidate wins.
 *
 * @throws LeaseholdError from the election's `status()`
 */
export async function untilOtherLeads(
  election: Election,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const deadline = clock.now() + OUTCOME_TIMEOUT_MS;
  for (let delay = MIN_POLL_MS; clock.now() < deadline; delay = Math.min(2 * delay, MAX_POLL_MS)) {
    const [leader] = (await election.status({ signal })).holders;
    if (leader && leader.process !== election.identity && (leader.remainingSeconds ?? 0) > 0)
      return;
    await pause(clock, Math.min(delay, deadline - clock.now()), signal);
  }
}

/**
 * Runs election campaigns for the sidecar's client programs. The sidecar has only one candidate per election, so the
 * programs queue to use it one at a time.
 */
export class Elections {
  readonly #leasehold: Leasehold;
  /**
   * The client programs that wait to use each election's candidate, as callbacks in queue order. An election is in the
   * map while its candidate is in use.
   */
  readonly #queues = new Map<string, Set<() => void>>();

  constructor(leasehold: Leasehold) {
    this.#leasehold = leasehold;
  }

  /** @throws LeaseholdError `INVALID_ARGUMENT` */
  claimSpec({ name, wait }: CampaignRequest): ClaimSpec {
    const timeout = milliseconds(wait, 'wait');
    const election = this.#leasehold.election(name);
    const acquire = (signal: AbortSignal): Promise<Grant> =>
      this.#campaign(election, timeout, signal);
    return { lock: electionOf(name), mode: 'lead', acquire };
  }

  /** Reserves the candidate of this election until {@link Elections.endTurn}. Returns false if it is in use. */
  tryTurn(name: string): boolean {
    if (this.#queues.has(name)) return false;
    this.#queues.set(name, new Set());
    return true;
  }

  endTurn(name: string): void {
    const queue = this.#queues.get(name);
    const [next] = queue ?? [];
    if (next) {
      queue?.delete(next);
      next();
    } else {
      this.#queues.delete(name);
    }
  }

  async #campaign(election: Election, timeout: number, claimOver: AbortSignal): Promise<Grant> {
    const { name } = election;
    const hasTurn = this.tryTurn(name);
    if (!hasTurn && timeout === 0) throw notElected(name);
    const giveUp = new AbortController();
    const { signal, unlink } = linked([claimOver, giveUp.signal]);
    const decided = new AbortController();
    this.#untilTimeout(election, timeout, decided.signal).then(
      () => giveUp.abort(notElected(name)),
      (error: unknown) => giveUp.abort(error),
    );
    try {
      if (!hasTurn) await this.#waitForTurn(name, signal);
      const term = await election.acquire({ signal }).catch((error: unknown) => {
        this.endTurn(name);
        throw signal.aborted ? reasonOf(signal) : error;
      });
      return grantOf(term, () => this.endTurn(name));
    } finally {
      unlink();
      decided.abort();
    }
  }

  /**
   * Resolves when the campaign should give up.
   *
   * @throws LeaseholdError if the API server is unreachable, because it is then unknown whether another process leads
   */
  async #untilTimeout(election: Election, timeout: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#leasehold;
    if (timeout === 0) return untilOtherLeads(election, clock, signal);
    await pause(clock, timeout, signal);
    const limit = new AbortController();
    const cancel = clock.schedule(MAX_POLL_MS, () => {
      const message = `the API server does not respond, so it is unknown who leads ${election.name}`;
      limit.abort(new LeaseholdError('API_UNREACHABLE', message));
    });
    await rejectOnAbort(election.status({ signal }), limit.signal).finally(cancel);
  }

  /**
   * Waits until the election's candidate is free, and reserves it.
   *
   * @throws the abort reason of `signal`; the candidate is then not reserved
   */
  #waitForTurn(name: string, signal: AbortSignal): Promise<void> {
    const queue = this.#queues.get(name);
    return new Promise((resolve, reject) => {
      queue?.add(resolve);
      signal.addEventListener('abort', () => {
        if (queue?.delete(resolve)) reject(reasonOf(signal));
      });
    });
  }
}

function notElected(name: string): LeaseholdError {
  return new LeaseholdError('TIMEOUT', `somebody else leads election ${name}`);
}

/**
 * Wraps a term as a `Grant`. The term's signal aborts both when leadership is lost and when resignation is requested.
 * Client programs must distinguish these cases, so the grant has a signal for each.
 */
function grantOf(term: Leadership, onResigned: () => void): Grant {
  const lost = new AbortController();
  const resignRequested = new AbortController();
  const notify = (): void => {
    const reason = reasonOf(term.signal);
    (isLeaseholdError(reason, 'LOST') ? lost : resignRequested).abort(reason);
  };
  if (term.signal.aborted) notify();
  else term.signal.addEventListener('abort', notify);
  return {
    fence: term.fence,
    get validFor() {
      return term.validFor;
    },
    signal: lost.signal,
    releaseRequested: resignRequested.signal,
    release: () => term.resign().finally(onResigned),
  };
}
