import { Violation } from './violation.ts';

/** Requests are counted in windows of this length. */
export const WINDOW_MS = 5_000;
/** How long a process may take to notice that the API server does not respond. */
export const DETECTION_MS = 3_000;
/** A slow response delays that for this long. See `docs/protocol/outages.md`. */
export const LATENCY_WINDOW_MS = 30_000;
const MAX_DETECTION_MS = 17_500;

/** The detection time grows like the limit for overdue requests: from 1 s to three times the latency. */
export function detectionMsAfter(latencyMs: number): number {
  return Math.min(MAX_DETECTION_MS, DETECTION_MS * Math.max(1, (3 * latencyMs) / 1_000));
}

/** What a process uses at one moment. Requests are those of the current window. */
export interface Usage {
  readonly timers: number;
  /** Open watches, and requests without an outcome, whether they were sent or not. */
  readonly 'pending operations': number;
  readonly 'failed requests': number;
  /** Requests other than renewals, sent when the API server had not responded for {@link detectionMsAfter}. */
  readonly 'requests in an outage': number;
}

/** The budget of a process: a fixed part, and a part for each unit of demand. `docs/protocol/outages.md` has the same table. */
const BUDGET: Readonly<Record<keyof Usage, { readonly base: number; readonly each: number }>> = {
  timers: { base: 40, each: 12 },
  'pending operations': { base: 20, each: 8 },
  'failed requests': { base: 100, each: 30 },
  'requests in an outage': { base: 20, each: 0 },
};
const RESOURCES = Object.keys(BUDGET) as (keyof Usage)[];

/**
 * @param demand - the holds, terms and pending calls of the process, and the sessions that it may have to observe
 * @throws Violation `budget`
 */
export function checkBudget(process: string, usage: Usage, demand: number): void {
  for (const resource of RESOURCES) {
    const { base, each } = BUDGET[resource];
    const max = base + each * demand;
    if (usage[resource] <= max) continue;
    const allowed = `a demand of ${demand} allows ${max}`;
    throw new Violation('budget', `${process} has ${usage[resource]} ${resource}, and ${allowed}`);
  }
}
