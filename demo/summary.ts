import { median } from '../harness/util/statistics.ts';
import { counted, durationText } from './events.ts';
import type { Stats, Interruption } from './history.ts';

/** Whether the run was correct: no two holders ever overlapped. */
export function hasNoOverlaps({ overlaps, podOverlaps }: Stats): boolean {
  return overlaps === 0 && podOverlaps === 0;
}

export function summaryLines(figures: Stats): string[] {
  const { handoversMs, interruptions, staleRefused, overlaps, operations } = figures;
  const crashes = interruptions.filter(({ how }) => how === 'killed');
  const freezes = interruptions.filter(({ how }) => how === 'frozen');
  const handovers = counted(handoversMs.length, 'handover', 'handovers');
  const rows: [string, string][] = [
    [
      handovers,
      handoversMs.length === 0
        ? ''
        : `median ${durationText(median(handoversMs))}, from one holder's last write to the next one's start`,
    ],
    [
      counted(new Set(crashes.map(({ worker }) => worker)).size, 'crash', 'crashes'),
      recoveryText(crashes),
    ],
    [counted(freezes.length, 'freeze', 'freezes'), recoveryText(freezes)],
    [`${staleRefused} refused`, 'late writes of former holders, by their fencing tokens'],
    [
      `${overlaps} overlaps`,
      `of holders, in ${counted(operations, 'operation', 'operations')} that the protected resources saw`,
    ],
    [
      counted(figures.podOverlaps, 'overlap', 'overlaps'),
      `of Pods, in ${counted(figures.podRuns, 'run', 'runs')} that the simulated kubelet started`,
    ],
  ];
  const width = Math.max(...rows.map(([left]) => left.length));
  return rows.map(([left, right]) => `  ${left.padEnd(width)}  ${right}`.trimEnd());
}

/** Explains a run without a handover, and suggests a longer one. Returns no lines for other runs. */
export function noHandoverHint({ handoversMs }: Stats): string[] {
  if (handoversMs.length > 0) return [];
  return [
    '',
    '  The time was up before a worker handed the lock to a waiter. On a busy',
    '  machine, workers start late, and can lose the lock to the short TTL.',
    '  Stop other programs, or run longer: npm run demo -- --seconds 180',
  ];
}

function recoveryText(interruptions: readonly Interruption[]): string {
  if (interruptions.length === 0) return '';
  const parts: string[] = [];
  for (const [resource, what] of [
    ['account', 'lock'],
    ['leader', 'leadership'],
  ] as const) {
    const times = interruptions
      .filter((one) => one.resource === resource && one.recoveredMs !== undefined)
      .map(({ recoveredMs = 0 }) => durationText(recoveredMs));
    if (times.length > 0) parts.push(`${what} taken over after ${times.join(', ')}`);
  }
  const open = interruptions.filter(({ recoveredMs }) => recoveredMs === undefined).length;
  if (open > 0) parts.push(`${open} of them not yet recovered at the end`);
  return parts.join('; ');
}
