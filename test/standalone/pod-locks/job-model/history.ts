import type { SeededRandom } from '../../../../harness/util/seeded-random.ts';

/**
 * - `ordinary`: retries, timeouts, suspensions and common deletions. Nothing deserves a warning.
 * - `obstacles`: also finalizers, orphans, forced deletions, quotas, other gates and admission rejections.
 * - `faults`: also crashes, a second leader, stale caches, and slow, rejected or unanswered requests.
 * - `burst`: many Jobs with `max-wait: 0s` start at once on free locks, while writes are slow.
 */
export const PROFILES = ['ordinary', 'obstacles', 'faults', 'burst'] as const;
export type Profile = (typeof PROFILES)[number];

/** Jobs are created, and actions and faults begin, within this time. */
export const HISTORY_MS = 120_000;

export interface Workload {
  readonly name: string;
  readonly at: number;
  /** `pod` is a Pod without a Job. `scheduled` is a run of a CronJob, with `on-timeout: skip`. */
  readonly kind: 'pod' | 'job' | 'scheduled';
  readonly lock: string;
  readonly permits?: number | undefined;
  readonly isReader?: boolean;
  readonly hasJobScope: boolean;
  readonly maxWaitSeconds: number | undefined;
  readonly parallelism: number;
  readonly completions: number;
  readonly backoffLimit: number;
  readonly runMs: number;
  readonly failureRate: number;
  /** Whether the Job has a finalizer that nobody removes. */
  readonly hasFinalizer?: boolean;
  /** How long another controller keeps its own gate on each Pod. */
  readonly otherGateMs?: number | undefined;
}

const ORDINARY_ACTIONS = ['Background', 'Foreground', 'suspend', 'evict'] as const;
const ACTIONS = [...ORDINARY_ACTIONS, 'Background', 'Orphan', 'force', 'reject'] as const;
const FAULTS = ['crash', 'crash', 'second-leader', 'stale', 'slow', 'rejected', 'lost'] as const;

export interface Action {
  /** The capitalized kinds delete the Job with this propagation policy. */
  readonly kind: (typeof ACTIONS)[number];
  readonly workload: Workload;
  /** A count of the operator's writes that name the workload. Such actions hit the gaps between its requests. */
  readonly trigger: { readonly at: number } | { readonly afterWrites: number };
}

export interface Fault {
  readonly kind: (typeof FAULTS)[number];
  readonly at: number;
  readonly ms: number;
}

export interface History {
  readonly profile: Profile;
  readonly workloads: readonly Workload[];
  readonly actions: readonly Action[];
  readonly faults: readonly Fault[];
  readonly podQuota: number;
  readonly writeMs: number;
}

export function randomHistory(profile: Profile, random: SeededRandom): History {
  if (profile === 'burst') return burst(random);
  const hasObstacles = profile !== 'ordinary';
  const permits = random.pick([undefined, undefined, 2]);
  const workloads = Array.from({ length: random.between(2, 7) }, (_, index): Workload => {
    const workload = randomWorkload(`w${index}`, permits, random);
    if (!hasObstacles) return workload;
    const otherGateMs = random.chance(0.1) ? random.between(1_000, 60_000) : undefined;
    return { ...workload, hasFinalizer: random.chance(0.4), otherGateMs };
  });
  const actions = Array.from({ length: random.between(0, 6) }, (): Action => {
    const workload = random.pick(workloads);
    const trigger = random.chance(0.5)
      ? { at: workload.at + random.between(0, 30_000) }
      : { afterWrites: Math.floor(random.between(1, 9)) };
    return { kind: random.pick(hasObstacles ? ACTIONS : ORDINARY_ACTIONS), workload, trigger };
  });
  const faults = Array.from({ length: profile === 'faults' ? random.between(1, 5) : 0 }, () => ({
    kind: random.pick(FAULTS),
    at: random.between(0, random.pick([10_000, HISTORY_MS])),
    ms: random.pick([2_000, 20_000, 70_000]),
  }));
  const podQuota = hasObstacles && random.chance(0.2) ? random.pick([2, 3]) : Infinity;
  return { profile, workloads, actions, faults, podQuota, writeMs: random.pick([5, 50, 300]) };
}

function randomWorkload(name: string, permits: number | undefined, random: SeededRandom): Workload {
  const kind = random.pick(['pod', 'job', 'job', 'job', 'scheduled'] as const);
  const parallelism = random.pick([1, 1, 2]);
  return {
    name,
    at: random.between(0, random.pick([2_000, 30_000, 90_000])),
    kind,
    lock: 'database',
    permits,
    isReader: permits === undefined && random.chance(0.2),
    hasJobScope: kind !== 'pod' && random.chance(0.6),
    maxWaitSeconds: kind === 'pod' ? undefined : random.pick([undefined, 0, 10, 60, 600]),
    parallelism,
    completions: parallelism + random.pick([0, 0, 1]),
    backoffLimit: random.pick([0, 1, 3]),
    runMs: random.pick([1_000, 10_000, 45_000]),
    failureRate: random.pick([0, 0.3, 0.8]),
  };
}

function burst(random: SeededRandom): History {
  const [length, writeMs] = random.pick([
    [100, 1_000],
    [8, 4_000],
  ] as const);
  const workloads = Array.from({ length }, (_, index): Workload => ({
    name: `w${index}`,
    at: random.between(0, 1_000),
    kind: 'job',
    lock: `lock-${index}`,
    hasJobScope: random.chance(0.5),
    maxWaitSeconds: 0,
    parallelism: 1,
    completions: 1,
    backoffLimit: 0,
    runMs: 10_000,
    failureRate: 0,
  }));
  return { profile: 'burst', workloads, actions: [], faults: [], podQuota: Infinity, writeMs };
}

export function podTemplateMetadata(workload: Workload): object {
  const { lock, kind, permits, isReader, hasJobScope, maxWaitSeconds } = workload;
  return {
    labels: { 'leasehold.dev/lock': lock },
    annotations: {
      ...(permits !== undefined && { 'leasehold.dev/permits': String(permits) }),
      ...(isReader && { 'leasehold.dev/mode': 'read' }),
      ...(hasJobScope && { 'leasehold.dev/scope': 'job' }),
      ...(maxWaitSeconds !== undefined && {
        'leasehold.dev/max-wait': `${maxWaitSeconds}s`,
        'leasehold.dev/on-timeout': kind === 'scheduled' ? 'skip' : 'fail',
      }),
    },
  };
}
