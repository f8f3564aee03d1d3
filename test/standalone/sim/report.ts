import { CONNECTIONS } from './faults/connections.ts';
import { MACHINES } from './faults/machines.ts';
import { UNSAFE_ACTIONS, MANUAL_EDITS } from './faults/manual-actions.ts';
import { ETCD, PARTIAL_OUTAGES, SERVERS } from './faults/servers.ts';
import { headlineOf } from './finding.ts';
import type { Tally } from './scenario.ts';
import type { Failure } from './simulate.ts';

/** All kinds of faults. The report lists each of them, with a count of 0 if it never occurred. */
const FAULT_KINDS = [
  MACHINES,
  CONNECTIONS,
  SERVERS,
  PARTIAL_OUTAGES,
  ETCD,
  MANUAL_EDITS,
  UNSAFE_ACTIONS,
].flatMap((kinds) => Object.keys(kinds));

/** Formats the statistics of a run. */
export function render(tally: Tally, seconds: number): string {
  const hours = tally.simulated / 3_600_000;
  const lines = [
    ['seeds', String(tally.seeds)],
    ['lock operations', String(tally.operations)],
    ['protected writes', `${tally.writes.accepted} accepted`],
    ['stale writes', `${tally.writes.refused} refused`],
    ['simulated hours', hours.toFixed(1)],
    ['seconds', seconds.toFixed(1)],
    ['hours per second', (hours / seconds).toFixed(2)],
    ['operations per s', (tally.operations / seconds).toFixed(0)],
    ...[...new Set([...FAULT_KINDS, ...Object.keys(tally.faults)])]
      .sort()
      .map((kind) => [`  ${kind}`, String(tally.faults[kind] ?? 0)]),
  ];
  return lines.map(([label = '', value = '']) => `${label.padEnd(32)} ${value}`).join('\n');
}

/** Formats a failed run: its timeline, the violated invariant, and the command that replays the run. */
export function renderFailure(failure: Failure, maxLines: number): string {
  const { seed, scenario, timeline } = failure;
  const left = timeline.length - maxLines;
  return [
    ...(left > 0 ? [`(${left} lines before: --lines ${timeline.length})`] : []),
    ...timeline.slice(-maxLines),
    '',
    headlineOf(failure),
    `seed      ${seed}`,
    `scenario  ${scenario}`,
    `replay    ${replayCommand(failure)}`,
  ].join('\n');
}

export type FailedSeed = Pick<Failure, 'seed' | 'scenario' | 'invariant'>;

/** Lists the failed seeds in ascending order, each with the command that replays it. */
export function renderFailedSeeds(failed: readonly FailedSeed[]): string {
  const lines = failed
    .toSorted((a, b) => a.seed - b.seed)
    .map((one) => `  ${(one.invariant ?? 'error').padEnd(30)} ${replayCommand(one)}`);
  return [`${'failed seeds'.padEnd(32)} ${failed.length}`, ...lines].join('\n');
}

function replayCommand({ seed, scenario }: FailedSeed): string {
  return `npm run sim -- --seed ${seed} --scenario ${scenario}`;
}
