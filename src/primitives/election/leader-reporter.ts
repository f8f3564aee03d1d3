import type { Observer } from '../../util/events.ts';

interface LeaderTerm {
  readonly identity: string;
  readonly since: Date | undefined;
}

/** Returns a text that differs between terms, and is empty if nobody leads. */
export function termKeyOf(leader: LeaderTerm | undefined): string {
  return leader ? `${leader.identity} ${String(leader.since?.getTime())}` : '';
}

/** Emits `leader-changed` once for a change that several campaigns and observers of one election see. */
export class LeaderReporter {
  readonly #observe: Observer;
  readonly #election: string;
  #reportedTerm: string | undefined;

  constructor(observe: Observer, election: string) {
    this.#observe = observe;
    this.#election = election;
  }

  report(leader: LeaderTerm | undefined): void {
    const term = termKeyOf(leader);
    if (term === this.#reportedTerm) return;
    this.#reportedTerm = term;
    this.#observe({ type: 'leader-changed', election: this.#election, leader: leader?.identity });
  }
}
