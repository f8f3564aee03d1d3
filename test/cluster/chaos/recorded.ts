import { Checker } from './checker.ts';
import type { Evidence } from './evidence.ts';
import type { Sharing, Entry, Line, WorkerProcess } from './history.ts';

const FENCE_SCALE = 65_536;

export interface Recorded {
  readonly process: WorkerProcess;
  readonly lines: readonly Line[];
}

type Run = Partial<Omit<Evidence, 'processes'>>;

/** Builds the history lines of one call that acquires a lock. The hold is exclusive by default. */
export function hold(
  call: number,
  version: number,
  from: number,
  until: number,
  release?: number,
  beside?: Sharing,
): Line[] {
  const fence = fenceOf(version);
  return [
    { type: 'wait', at: from - 1, call, lock: 'a', how: 'patient', beside },
    { type: 'held', at: from, call, lock: 'a', until, fence, beside },
    ...(release === undefined ? [] : [{ type: 'release', at: release, call } as const]),
  ];
}

export function fenceOf(version: number): string {
  return String(version * FENCE_SCALE);
}

export function history(process: string, ...lines: Line[][]): Recorded {
  return { process: { process }, lines: lines.flat() };
}

export function killed(recorded: Recorded, at: number, how: 'alone' | 'supervised'): Recorded {
  return { ...recorded, process: { ...recorded.process, killed: { at, how } } };
}

/** Feeds the histories to a checker in time order, and returns the checker and the violated rules. */
export function read(
  recorded: readonly Recorded[],
  run: Run = {},
): { checker: Checker; found: string[] } {
  const processes = recorded.map(({ process }) => process);
  const storms = [{ at: 0, until: 100_000, single: false }];
  const checker = new Checker({ processes, faults: [], storms, ttl: 2_000, ...run });
  const entries = recorded.flatMap(({ process, lines }) =>
    lines.map((line): Entry => ({ from: process, line })),
  );
  for (const entry of entries.toSorted((a, b) => a.line.at - b.line.at)) checker.see(entry);
  return { checker, found: checker.finish().map((violation) => violation.rule) };
}

export function rules(recorded: readonly Recorded[], run?: Run): string[] {
  return read(recorded, run).found;
}
