/**
 * The paths in docs/ that messages, alerts and schemas of released versions name, with their anchors. Those programs keep
 * running, so these paths must keep working.
 */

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
];

const anchorsOf = (alerts: readonly string[]): string[] =>
  alerts.map((alert) => `leasehold${alert.toLowerCase()}`);

/** Pages that only link to the present place of their content. */
export const FORWARDING_PAGES: Readonly<Record<string, readonly string[]>> = {
  'cli.md': [],
  'cli-json.md': [],
  'deadlocks.md': [],
  'errors.md': [],
  'guard.md': [],
  'install.md': [],
  'lock-server.md': ['install', 'networks-and-service-meshes'],
  'operations.md': ['install', ...anchorsOf(ALERTS_OF_0_1)],
  'operator.md': [],
  'other-leaders.md': [],
  'permissions.md': [],
  'pod-locks.md': [],
  'reference.md': [],
  'security.md': [],
  'sizing.md': [],
};

export const RELEASED_PAGES: Readonly<Record<string, readonly string[]>> = {
  ...FORWARDING_PAGES,
  'alerts.md': anchorsOf([...ALERTS_OF_0_1, ...LATER_ALERTS]),
};
