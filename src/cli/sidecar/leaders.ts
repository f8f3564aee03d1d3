import { asError, LeaseholdError } from '../../base/errors.ts';
import type { Leasehold } from '../../index.ts';
import { LeaderServer } from '../leader-server.ts';
import { say } from '../stderr.ts';

/** The election's lease duration minus its renew deadline, by default. */
const ANSWER_COUNTS_MS = 5_000;
/** A program that has not asked for so long has perhaps died. */
const UNASKED_MS = 30_000;
const MOST_ELECTIONS = 100;

interface Candidate {
  readonly server: LeaderServer;
  readonly leaving: AbortController;
  readonly ended: Promise<void>;
  cancelLeave: () => void;
  failure?: Error;
}

/** Takes part in elections for as long as programs ask who leads. */
export class Leaders {
  readonly #leasehold: Leasehold;
  readonly #candidates = new Map<string, Candidate>();
  #isClosing = false;

  constructor(leasehold: Leasehold) {
    this.#leasehold = leasehold;
  }

  /**
   * Who answers for this election.
   *
   * @throws LeaseholdError as `run` of an election, in answer to the first request after it
   */
  of(name: string): LeaderServer {
    const candidate = this.#candidates.get(name) ?? this.#stand(name);
    if (candidate.failure !== undefined) {
      this.#candidates.delete(name);
      throw candidate.failure;
    }
    candidate.cancelLeave();
    candidate.cancelLeave = this.#leasehold.clock.schedule(UNASKED_MS, () =>
      candidate.leaving.abort(),
    );
    return candidate.server;
  }

  /** Leaves all elections. Resolves when no program relies on an answer any more. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const all = [...this.#candidates.values()];
    for (const { leaving } of all) leaving.abort();
    await Promise.all(all.map(({ ended }) => ended));
  }

  #stand(name: string): Candidate {
    if (this.#isClosing) throw new LeaseholdError('CLOSED', 'the sidecar ends');
    // A failure stays until a program asks again, which may never happen.
    const standing = [...this.#candidates.values()].filter(({ failure }) => !failure);
    if (standing.length >= MOST_ELECTIONS) {
      const message = `the sidecar takes part in ${String(MOST_ELECTIONS)} elections, which is the limit`;
      throw new LeaseholdError('SERVER_LIMIT', message);
    }
    const election = this.#leasehold.election(name);
    const tell = (text: string): void => say(`election ${name}: ${text}`);
    const server = new LeaderServer(ANSWER_COUNTS_MS, { clock: this.#leasehold.clock, tell });
    const leaving = new AbortController();
    const { signal } = leaving;
    void server.follow(election, signal);
    const ended = election.run(server.lead, { signal }).then(
      () => void this.#candidates.delete(name),
      (error: unknown) => {
        if (signal.aborted) this.#candidates.delete(name);
        else candidate.failure = asError(error);
      },
    );
    const candidate: Candidate = { server, leaving, ended, cancelLeave: () => undefined };
    this.#candidates.set(name, candidate);
    return candidate;
  }
}
