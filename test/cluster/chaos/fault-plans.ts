/**
 * The kinds of fault. Each value is `[weight with Leases, weight with lock servers, description]`. A weight is the
 * relative probability of the fault in a run with that kind of lock.
 */
export const FAULTS = {
  kill: [6, 8, 'SIGKILL of a process; half of them run under `leasehold run`'],
  'kill-with-supervisor': [2, 3, 'SIGKILL of a process and of its `leasehold run`'],
  freeze: [6, 8, 'SIGSTOP for 0.1 to 2 ttl'],
  'clock-jump': [3, 2, 'the wall clock steps by up to 2 hours'],
  'link-latency': [6, 0, '5 to 300 ms to the API server'],
  'link-bandwidth': [3, 0, '2 to 50 KB/s'],
  'link-cut': [4, 2, 'connections reset, new ones refused'],
  'link-reset': [8, 2, 'connections reset'],
  'link-blackhole': [4, 2, 'nothing passes'],
  'link-deaf': [6, 0, 'requests pass, responses do not'],
  'link-late': [6, 2, 'responses pass, requests are held back and arrive later'],
  'link-half-open': [2, 0, 'open connections carry no more data, new ones work'],
  'route-latency': [0, 6, 'route-*: like link-*, between a process and a lock server'],
  'route-bandwidth': [0, 2, ''],
  'route-cut': [0, 4, ''],
  'route-reset': [0, 8, ''],
  'route-blackhole': [0, 4, ''],
  'route-deaf': [0, 6, ''],
  'route-late': [0, 6, ''],
  'route-half-open': [0, 3, ''],
  'uplink-cut': [0, 2, 'uplink-*: like link-*, between a lock server and the API server'],
  'uplink-blackhole': [0, 2, ''],
  'uplink-deaf': [0, 3, ''],
  'uplink-late': [0, 3, ''],
  'host-kill': [0, 4, 'SIGKILL of a lock server, whose supervisor starts it again'],
  'host-kill-with-supervisor': [
    0,
    3,
    'SIGKILL of a lock server and its supervisor, then a restart',
  ],
  'host-kill-with-client': [0, 4, 'SIGKILL of a lock server and of a process at the same moment'],
  'host-freeze': [0, 5, 'SIGSTOP of a lock server for 0.1 to 4 ttl'],
  'host-end': [0, 4, 'SIGTERM of a lock server, then a restart'],
  'host-update': [0, 2, 'a rolling update of all lock servers'],
  'server-kill': [2, 1, 'SIGKILL of an API server, then a restart'],
  'server-stop': [1, 0, 'SIGTERM of an API server, then a restart'],
  'server-pause': [2, 2, 'SIGSTOP of an API server for up to 4 s'],
  'etcd-kill': [1.5, 0, 'SIGKILL of an etcd member, then a restart'],
  'etcd-pause': [1, 1, 'SIGSTOP of an etcd member for up to 3 s'],
  'etcd-leader-kill': [0, 0, "SIGKILL of etcd's leader, and a restart once another member leads"],
  'etcd-leader-pause': [0, 0, "SIGSTOP of etcd's leader until another member leads"],
  'etcd-quorum-kill': [0, 0, 'SIGKILL of two of three etcd members, and a restart after 3 to 6 s'],
} as const;

export type FaultKind = keyof typeof FAULTS;

/** Defines which faults are injected, and when. */
export interface FaultPlan {
  readonly weights: readonly (readonly [FaultKind, number])[];
  /** The duration of a storm, in milliseconds. A storm is a period in which several faults overlap. */
  readonly stormMs: number;
  /**
   * The faults that are injected in isolation, between the periods of overlapping faults. Such a fault targets a lock
   * holder if possible. Isolation lets the test measure the recovery time of that one fault.
   */
  readonly singles: readonly FaultKind[];
  readonly betweenStorms: number;
  /**
   * Returns the length of the fault-free period after a single fault or after a storm of overlapping faults, in
   * milliseconds. The scheduler extends the period while a lock has not recovered.
   */
  readonly calmAfter: (what: FaultKind | 'storm') => number;
}

function weightsOf(locks: 0 | 1): [FaultKind, number][] {
  const kinds = Object.keys(FAULTS) as FaultKind[];
  return kinds
    .map((kind): [FaultKind, number] => [kind, FAULTS[kind][locks]])
    .filter(([, weight]) => weight > 0);
}

/** The faults that need an etcd of three members. */
export const MEMBER_FAULTS = ['etcd-leader-kill', 'etcd-quorum-kill', 'etcd-leader-pause'] as const;

/** Adds the faults of a replicated etcd. Each also occurs alone after the first storm, so that a short run has all. */
export function withMemberFaults(plan: FaultPlan): FaultPlan {
  return {
    ...plan,
    weights: [...plan.weights, ...MEMBER_FAULTS.map((kind) => [kind, 3] as const)],
    singles: [...MEMBER_FAULTS, ...plan.singles],
    betweenStorms: Math.max(plan.betweenStorms, MEMBER_FAULTS.length),
  };
}

/** @param limit - the time allowed for recovery after a storm, in milliseconds */
export function planOnLeases(limit: number): FaultPlan {
  return {
    weights: weightsOf(0),
    stormMs: 12_000,
    singles: [
      'kill',
      'link-blackhole',
      'kill-with-supervisor',
      'freeze',
      'link-half-open',
      'server-kill',
      'etcd-kill',
    ],
    betweenStorms: 1,
    calmAfter: () => limit + 500,
  };
}

/**
 * @param ttl - the session TTL of the lock servers, in milliseconds
 * @param clientTtl - how long after a worker's last message the servers still consider that worker alive
 */
export function planOnLockServers(ttl: number, clientTtl: number): FaultPlan {
  // The time that the other servers may take to replace a failed lock server. They detect the failure after 110 % of
  // the server TTL. They then wait one client TTL for unknown clients to reconnect. The last 2 s are a safety margin.
  const takeover = 1.1 * ttl + clientTtl + 2_000;
  const orderly = new Set<FaultKind | 'storm'>(['host-update', 'host-end']);
  return {
    weights: weightsOf(1),
    stormMs: 4 * ttl,
    singles: [
      ...(['host-update', 'host-kill', 'host-end', 'host-freeze', 'kill'] as const),
      'host-kill-with-supervisor',
    ],
    betweenStorms: 4,
    calmAfter: (what) => (orderly.has(what) ? 2_000 : takeover),
  };
}
