import { unlessThrown } from '../util/errors.ts';
import {
  entryOf,
  isPaused,
  tickOf,
  type LastRun,
  type Plan,
  type RunEntry,
} from '../protocol/schedule.ts';
import { currentPlan } from '../protocol/schedule-change.ts';
import { MAX_EARLIER_RUNS } from '../protocol/schedule-writes.ts';
import { ticksOf } from '../protocol/ticks.ts';
import type { ScheduleFacts } from './facts.ts';
import type { Snapshot } from './snapshot.ts';
import type { LastRunView, RunView, ScheduleView } from './views.ts';

/** The latest time that `Date` supports: milliseconds since the epoch. */
const MAX_DATE_MS = 8.64e15;
const MAX_MISSED_TICKS = 5;

export function scheduleView(facts: ScheduleFacts, snapshot: Snapshot): ScheduleView {
  const { namespace, name, lease, run, last, earlier, unreadable } = facts;
  const plan = currentPlan(facts);
  const running = run ? runView(namespace, run, snapshot) : null;
  const next = nextTick(plan, snapshot.at);
  const lastRuns = [...(last ? [last] : []), ...earlier].map((one) => lastView(one, snapshot));
  return {
    kind: 'Schedule',
    namespace,
    name,
    lease,
    state: unreadable === undefined ? stateOf(running) : 'unreadable',
    unreadable: unreadable ?? null,
    everySeconds: plan?.every === undefined ? null : plan.every / 1_000,
    cron: plan?.cron ?? null,
    timeZone: plan?.cron === undefined ? null : (plan.timeZone ?? 'UTC'),
    atMostSeconds: plan ? plan.atMost / 1_000 : null,
    atLeastSeconds: plan ? plan.atLeast / 1_000 : null,
    catchUp: plan?.catchUp ?? null,
    retries: plan?.retries ?? null,
    backoffSeconds: plan?.retries ? plan.backoff / 1_000 : null,
    ...pauseView(facts),
    run: running,
    last: (last && lastRuns[0]) ?? null,
    lastRuns,
    missedTicks: missedTicks(facts, plan).map(rfc3339),
    next: next === undefined ? null : rfc3339(next),
    nextSeconds: next === undefined ? null : Math.ceil((next - snapshot.at) / 1_000),
  };
}

/** Whether the job is paused, and by whom, since when and why. */
export function pauseView(job: Pick<ScheduleFacts, 'pausing'>) {
  const paused = isPaused(job);
  const { since, by, reason } = (paused && job.pausing) || {};
  return {
    paused,
    pausedSince: since === undefined ? null : rfc3339(since),
    pausedBy: by ?? null,
    pausedReason: reason ?? null,
  };
}

function stateOf(run: RunView | null): ScheduleView['state'] {
  if (!run) return 'idle';
  if (run.void) return 'void';
  return run.sessionState === 'live' ? 'running' : run.sessionState;
}

function runView(namespace: string, run: RunEntry, snapshot: Snapshot): RunView {
  const own = snapshot.entry(namespace, entryOf(run), run.began);
  return {
    tick: rfc3339(tickOf(run)),
    began: rfc3339(run.began),
    ranSeconds: snapshot.age(run.began),
    process: run.process,
    attempt: own.attempt,
    session: own.session,
    sessionState: own.sessionState,
    sessionRemainingSeconds: own.sessionRemainingSeconds,
    pod: own.pod,
    void: own.void,
    fence: String(run.fence),
    tryNumber: run.tryNumber,
    triggered: run.request !== undefined,
    repeated: run.repeats !== undefined,
  };
}

function lastView(last: LastRun, snapshot: Snapshot): LastRunView {
  const { began, ended, process, session, outcome, message } = last;
  return {
    tick: rfc3339(tickOf(last)),
    began: rfc3339(began),
    beganAgoSeconds: snapshot.age(began),
    ended: ended === undefined ? null : rfc3339(ended),
    tookSeconds: ended === undefined ? null : Math.max(0, (ended - began) / 1_000),
    process,
    session,
    outcome,
    message: message ?? null,
    tryNumber: last.tryNumber,
    triggered: last.request !== undefined,
    repeated: last.repeats !== undefined,
  };
}

/** The latest missed ticks that have had no run since, the latest first. */
function missedTicks(
  { missed, run, last, earlier }: ScheduleFacts,
  plan: Plan | undefined,
): number[] {
  // Once the history has dropped a later run, it cannot show whether these ticks were repeated.
  const oldest = earlier[MAX_EARLIER_RUNS - 1];
  if (!missed || (oldest && oldest.began > missed.last)) return [];
  const ticks = plan && unlessThrown(() => ticksOf(plan));
  const found: number[] = [];
  let tick: number | undefined = missed.last;
  while (tick !== undefined && tick >= missed.first && found.length < MAX_MISSED_TICKS) {
    found.push(tick);
    tick = ticks?.latest(tick - 1);
  }
  const ran = [run, last, ...earlier].map((one) => one && tickOf(one));
  return found.filter((one) => !ran.includes(one));
}

/**
 * Returns when the job is next due. Returns undefined if the Lease has no schedule, or if a manually edited schedule is
 * never due.
 */
function nextTick(plan: Plan | undefined, at: number): number | undefined {
  if (!plan || (plan.every ?? 1) <= 0) return undefined;
  const next = unlessThrown(() => ticksOf(plan).next(at)) ?? Infinity;
  return next <= MAX_DATE_MS ? next : undefined;
}

function rfc3339(moment: number): string {
  return new Date(moment).toISOString();
}
