/** The pages of docs/ and their anchors to which the `runbook_url` of released alerts link. */

const ALERTS_OF_0_1 = [
  'OperatorAbsent',
  'OperatorNoLeader',
  'OperatorTwoLeaders',
  'OperatorForbidden',
  'OperatorApiErrors',
  'OperatorFailing',
  'OperatorDeaf',
  'LockUnreadable',
  'QueueStuck',
  'LocksStolen',
  'WaitsLong',
  'SessionsSilent',
  'HoldersDie',
  'ReclaimSlow',
];
const LATER_ALERTS = [
  'JobTrouble',
  'PodLockNodeLost',
  'PodLockProblem',
  'ServerAbsent',
  'ServerUnowned',
  'ServerRecovering',
  'ServerLocksLost',
  'ServerRefuses',
  'ServerBusy',
  'RenewalsSlow',
  'PodLockLongWait',
  'CronJobSkipped',
  'JobLockExpired',
];

const anchorsOf = (alerts: readonly string[]): string[] =>
  alerts.map((alert) => `leasehold${alert.toLowerCase()}`);

/** This page only links to the present runbooks. */
export const FORWARDING_PAGE = 'operations.md';

export const RELEASED_PAGES: Readonly<Record<string, readonly string[]>> = {
  [FORWARDING_PAGE]: anchorsOf(ALERTS_OF_0_1),
  'alerts.md': anchorsOf([...ALERTS_OF_0_1, ...LATER_ALERTS]),
};
