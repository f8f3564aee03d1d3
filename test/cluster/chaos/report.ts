import type { ChaosResult } from './chaos.ts';
import type { Violation } from './evidence.ts';
import { FAULTS, type FaultKind } from './fault-plans.ts';
import type { Figures } from './figures.ts';
import {
  countTable,
  numberText as number,
  table,
  timeText,
} from '../../../harness/util/markdown.ts';
import type { Mode } from './tally.ts';

/** Renders the results and statistics of a chaos run as Markdown. */
export function renderPage(result: ChaosResult, command: string, commit: string): string {
  const { figures, locks } = result;
  const isInLeases = locks === 'leases';
  return `# Chaos on ${isInLeases ? 'a real API server' : 'lock servers'}

\`${command}\`, commit \`${commit}\`.

${isInLeases ? inLeases(result) : onLockServers(result)}
etcd has ${result.etcdMembers === 1 ? 'one member' : 'three members'}.
Each process reaches the servers through its own proxy. A process that is killed starts again (${figures.processes} in all).
After each storm, everything has time to recover. Afterwards a checker verifies the histories of all processes, using the
machine's monotonic clock.

${limits(result)}

## Operations

${number(figures.handoffs)} handovers between processes. The longest wait was ${timeText(figures.longestWait)}.
${number(figures.rests)} sessions ended because they were idle.

${modes(figures)}

${countTable('calls that ended without a hold', figures.outcomes)}

${isInLeases ? '' : countTable('locks that were lost', figures.lost)}

${workers(result)}

## Faults

${faults(figures)}

## Recovery

Every contended lock was granted again after ${number(result.recoveries.confirmed)} of ${number(result.recoveries.expected)} storms and single faults.

${costs(figures)}
`;
}

function inLeases({ workers }: ChaosResult): string {
  return `${workers.length} processes use locks, a semaphore and an election. There are two kube-apiservers. Storms of
faults last 12 s and alternate with single faults.`;
}

function onLockServers({ workers }: ChaosResult): string {
  return `${workers.length} processes use the locks and semaphores of three lock servers. Storms of faults alternate with single faults.`;
}

function limits({ figures, violations, limit }: ChaosResult): string {
  const { slowestRecovery } = figures;
  const never = (what: string, ...rules: readonly Violation['rule'][]): string[] => {
    const found = violations.filter(({ rule }) => rules.includes(rule));
    return [what, '0', String(found.length)];
  };
  const rows = [
    never('two holders of one lock at the same time, or a writer and a reader', 'exclusion'),
    never('more permits held than the semaphore has', 'permits'),
    never('fencing tokens that did not grow', 'fence'),
    never('calls with unexpected errors, and processes that crashed or hung', 'error'),
    [
      'from the end of a storm until each lock was granted, worst',
      `${timeText(limit)}, 2 ttl + 3 s`,
      timeText(slowestRecovery),
    ],
    never('locks that took longer', 'recovery'),
  ];
  return table(['what', 'limit', 'measured'], rows);
}

const MODES: Readonly<Record<Mode, string>> = {
  lock: 'a lock',
  write: 'a read-write lock, to write',
  read: 'a read-write lock, to read',
  downgraded: 'a downgrade from write to read',
  permit: 'permits of a semaphore',
  term: 'a term of leadership',
};

function modes(figures: Figures): string {
  const rows = Object.entries(figures.modes).map(([mode, { calls, holds, beside }]) => [
    MODES[mode as Mode],
    number(calls),
    number(holds),
    beside === undefined ? '' : number(beside),
  ]);
  return table(['what', 'calls', 'holds', 'holds shared with another process'], rows);
}

function workers({ workers, ports }: ChaosResult): string {
  const rows = workers.map(({ name, ttl, supervised, sidecar, clock, servers }) => [
    name,
    `${ttl} s`,
    supervised ? 'yes' : 'no',
    sidecar ? 'yes' : 'no',
    percent(clock.rate),
    hours(clock.offset),
    servers.length > 1 ? 'both, alternating' : String(ports.indexOf(servers[0] ?? 0) + 1),
  ]);
  return table(
    [
      'process',
      'ttl',
      'under `leasehold run`',
      'uses a sidecar',
      'clock rate',
      'wall clock offset',
      'API server',
    ],
    rows,
  );
}

function faults(figures: Figures): string {
  const rows = Object.entries(figures.faults)
    .toSorted(([a], [b]) => a.localeCompare(b))
    .map(([kind, times]) => {
      const meaning = kind in FAULTS ? FAULTS[kind as FaultKind][2] : OF_THE_MACHINE[kind];
      return [kind, number(times), meaning ?? ''];
    });
  return table(['fault', 'times', 'what it is'], rows);
}

const OF_THE_MACHINE: Readonly<Record<string, string>> = {
  'machine-stall':
    'the machine, an API server or a worker stalled for 0.2 s or more: excluded from recovery limits',
  'machine-slow': 'CPU steal exceeded 25 % for a second: excluded from recovery limits',
};

function costs(figures: Figures): string {
  const rows = figures.costs.map(({ kind, times, median, worst, lost }) => [
    kind,
    number(times),
    timeText(median),
    timeText(worst),
    number(lost),
  ]);
  return `After a single fault, the longest time for which a lock had waiters but no holder:

${table(['fault', 'times', 'median', 'worst', 'locks that others lost'], rows)}`;
}

function percent(rate: number): string {
  const difference = (rate - 1) * 100;
  if (difference === 0) return 'exact';
  return `${Math.abs(difference).toFixed(1)} % ${difference > 0 ? 'fast' : 'slow'}`;
}

function hours(offset: number): string {
  return offset === 0 ? 'no' : `${(offset / 3_600_000).toFixed(1)} h`;
}
