/** The name of the election in which the replicas of the operator campaign. */
export const ELECTION = 'leasehold-operator';
/**
 * The timing of the operator's own election. It tolerates the same latency as the default, but another replica leads
 * 12 s after the leader's node is lost: before sessions expire. The small margin is safe, because every write of the
 * operator is conditional.
 */
export const ELECTION_TIMES = {
  leaseDuration: '12s',
  renewDeadline: '10s',
  retryPeriod: '2s',
} as const;
