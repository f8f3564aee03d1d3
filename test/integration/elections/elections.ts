import type {
  ElectionOptions,
  Election,
  Leader,
  Leadership,
  StandOptions,
} from '../../../src/index.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import type { Client } from '../../../harness/cluster/helpers.ts';

/**
 * Starts a candidate that campaigns until its client is closed. After each win, the candidate stays the leader until
 * the abort signal of that term fires.
 */
export function runCandidate(
  { leasehold }: Client,
  name: string,
  options: ElectionOptions,
  stand: StandOptions = {},
): Election {
  const election = leasehold.election(name, options);
  void election.run(({ signal }: Leadership) => untilAborted(signal), stand);
  return election;
}

/**
 * Observes the election until a leader satisfies the predicate, and returns that leader. The current leader is checked
 * first.
 */
export async function waitForLeader(
  election: Election,
  satisfies: (leader: Leader) => boolean,
): Promise<Leader> {
  for await (const leader of election.observe()) if (leader && satisfies(leader)) return leader;
  throw new Error('the client was closed');
}
