import { linked, unlessAborted, rejectOnAbort } from '../util/abort.ts';
import type { Clock } from '../util/clock.ts';
import { asError, LeaseholdError } from '../util/errors.ts';
import type { Election, Leadership, Leasehold } from '../index.ts';
import { LeaderServer } from './leader-server.ts';
import { untilOtherLeads, type Elections } from './elections.ts';
import type { HttpResponse } from './http-server.ts';
import { HttpError } from './http-error.ts';
import { electionTimes } from '../primitives/election/options.ts';

/** The Pod leaves the election after this long without a leader query, because the client program may have died. */
const IDLE_TIMEOUT_MS = 30_000;
/**
 * A shorter idle timeout for a Pod that has become the leader without its client program knowing. It applies only if no
 * program polls regularly.
 *
 * With the normal timeout, a Pod that polls rarely would lead only between its own requests. If all Pods polled rarely,
 * no program would ever see its own Pod as the leader.
 */
const UNREPORTED_TERM_MS = 2_000;
const MAX_ELECTIONS = 100;

/** The candidacy of this Pod in one election. It ends when client programs stop polling for the leader. */
class Candidacy {
  /** Resolves when this Pod has left the election. */
  readonly ended: Promise<void>;
  /** The error with which `election.run()` failed, if any. */
  failure: Error | undefined;
  readonly #server: LeaderServer;
  readonly #clock: Clock;
  readonly #leaving = new AbortController();
  /** Aborts when this Pod first becomes the leader, or leaves the election. */
  readonly #decided = new AbortController();
  /** Resolves when this Pod first becomes the leader or finds another leader. Reset to undefined afterwards. */
  #outcome: Promise<unknown> | undefined;
  #pendingRequests = 0;
  #firstRequestAt: number | undefined;
  #lastRequestAt = 0;
  #isTermUnreported = false;
  #cancelLeave: () => void = () => undefined;

  constructor(election: Election, ttl: number, clock: Clock, log: (message: string) => void) {
    this.#clock = clock;
    this.#server = new LeaderServer(electionTimes({ ttl }), { clock, log });
    const { signal } = this.#leaving;
    void this.#server.follow(election, signal);
    this.ended = election
      .run((term) => this.#lead(term), { signal })
      .catch((error: unknown) => {
        if (!signal.aborted) this.failure = asError(error);
      })
      .finally(() => this.leave());
    const decided = linked([this.#decided.signal, signal]).signal;
    const otherLeads = untilOtherLeads(election, clock, decided);
    this.#outcome = unlessAborted(otherLeads, decided).finally(() => (this.#outcome = undefined));
    // Avoid an unhandled rejection if no HTTP request is waiting when the promise rejects.
    this.#outcome.catch(() => undefined);
  }

  get isLeaving(): boolean {
    return this.#leaving.signal.aborted;
  }

  /** Whether {@link respond} needs no wait. */
  get isDecided(): boolean {
    return this.#outcome === undefined && !this.isLeaving;
  }

  /**
   * Responds whether this Pod leads.
   *
   * @throws LeaseholdError if the election's status cannot be read, or the abort reason of `disconnected`
   */
  async respond(disconnected: AbortSignal): Promise<HttpResponse> {
    this.#pendingRequests += 1;
    this.#cancelLeave();
    try {
      if (this.#outcome) await rejectOnAbort(this.#outcome, disconnected);
      const { status, body: text } = this.#server.handle('GET', '/leader');
      if (status === 200) this.#isTermUnreported = false;
      return { status, json: JSON.parse(this.#server.handle('GET', '/').body) as unknown, text };
    } finally {
      this.#pendingRequests -= 1;
      this.#lastRequestAt = this.#clock.now();
      this.#firstRequestAt ??= this.#lastRequestAt;
      this.#scheduleLeave();
    }
  }

  leave(): void {
    this.#cancelLeave();
    this.#leaving.abort();
  }

  #lead(term: Leadership): Promise<void> {
    this.#isTermUnreported = true;
    this.#decided.abort();
    this.#scheduleLeave();
    return this.#server.lead(term);
  }

  #scheduleLeave(): void {
    this.#cancelLeave();
    if (this.#pendingRequests > 0 || this.isLeaving) return;
    // A client counts as polling regularly only if its first and last requests are far enough apart. After a single
    // burst of requests, the client may never ask again.
    const isPolled = this.#lastRequestAt - (this.#firstRequestAt ?? Infinity) > UNREPORTED_TERM_MS;
    const idleMs = this.#isTermUnreported && !isPolled ? UNREPORTED_TERM_MS : IDLE_TIMEOUT_MS;
    const delay = Math.max(0, this.#lastRequestAt + idleMs - this.#clock.now());
    this.#cancelLeave = this.#clock.schedule(delay, () => this.leave());
  }
}

/** Serves leader queries. This Pod stays a candidate in an election for as long as client programs keep polling. */
export class Leaders {
  readonly #leasehold: Leasehold;
  readonly #elections: Elections;
  readonly #log: (message: string) => void;
  readonly #candidacies = new Map<string, Candidacy>();
  #isClosing = false;

  constructor(leasehold: Leasehold, elections: Elections, log: (message: string) => void) {
    this.#leasehold = leasehold;
    this.#elections = elections;
    this.#log = log;
  }

  /**
   * Responds whether this Pod leads. The first request joins the election and waits for the result.
   *
   * @param disconnected - aborts when the connection is lost
   * @throws LeaseholdError if `election.run()` has failed; only the first request after the failure gets the error
   */
  async respond(name: string, disconnected: AbortSignal): Promise<HttpResponse> {
    const previous = this.#candidacies.get(name);
    if (previous?.isLeaving && !this.#isClosing) await rejectOnAbort(previous.ended, disconnected);
    const candidacy = this.#candidacies.get(name) ?? this.#join(name);
    const response = await candidacy.respond(disconnected);
    if (candidacy.failure === undefined) return response;
    if (this.#candidacies.get(name) === candidacy) this.#candidacies.delete(name);
    throw candidacy.failure;
  }

  /** Whether this Pod is a candidate, and a query gets its response without a wait. */
  isDecided(name: string): boolean {
    return this.#candidacies.get(name)?.isDecided ?? false;
  }

  /** Leaves all elections. Resolves when all earlier "this Pod leads" responses have expired. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const all = [...this.#candidacies.values()];
    for (const candidacy of all) candidacy.leave();
    await Promise.all(all.map(({ ended }) => ended));
  }

  #join(name: string): Candidacy {
    if (this.#isClosing) throw new LeaseholdError('CLOSED', 'the sidecar is shutting down');
    // Do not count failed candidacies: they stay in the map until the next poll, which may never come.
    const active = [...this.#candidacies.values()].filter(({ failure }) => !failure);
    if (active.length >= MAX_ELECTIONS) {
      const message = `the sidecar takes part in ${MAX_ELECTIONS} elections, which is the limit`;
      throw new LeaseholdError('SERVER_LIMIT', message);
    }
    const election = this.#elections.election(name);
    if (!this.#elections.tryTurn(election.name)) {
      const message = `a program of this Pod uses /elections for election ${name}: use either /elections or /leader`;
      throw new HttpError(409, message);
    }
    const log = (text: string): void => this.#log(`election ${name}: ${text}`);
    const candidacy = new Candidacy(election, this.#elections.ttl, this.#leasehold.clock, log);
    this.#candidacies.set(name, candidacy);
    void candidacy.ended.then(() => {
      if (!candidacy.failure) this.#candidacies.delete(name);
      this.#elections.endTurn(election.name);
    });
    return candidacy;
  }
}
