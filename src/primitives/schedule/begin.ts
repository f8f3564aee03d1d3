import { unlessAborted } from '../../util/abort.ts';
import type { Occasion } from '../../protocol/occasion.ts';
import {
  entryOf,
  isSkipped,
  type RunEntry,
  type ScheduleRecord,
  parseSchedule,
} from '../../protocol/schedule.ts';
import { MARGIN } from '../../protocol/validity.ts';
import { GRACE_MS } from './live-run.ts';
import { readSchedule, writeOutcome, type ScheduleTarget } from './target.ts';
import { withRun, withoutRun } from '../../protocol/schedule-writes.ts';
import { isConflict, isMissing, type LeaseOutcome } from '../../kube/outcome.ts';
import type { Attempt, Session } from '../../session/session.ts';

/** As for locks. It leaves room for a later version that counts within one grant. */
const FENCE_SCALE = 65_536n;

/** The result of an attempt to begin a run. */
export type Beginning =
  | { readonly kind: 'begun'; readonly begun: Begun }
  /** There is no reason to run: another process has begun the run of this tick or of a later one. */
  | { readonly kind: 'taken' }
  /** The job is paused, or was at this tick. */
  | { readonly kind: 'paused' }
  /** The run before is not over. */
  | { readonly kind: 'running'; readonly run: RunEntry }
  /** Try again after `delay` milliseconds. */
  | { readonly kind: 'too-soon'; readonly delay: number }
  /** Something has changed, or the signal has aborted. Look again. */
  | { readonly kind: 'again' };

const AGAIN: Beginning = { kind: 'again' };

/**
 * Begins a run if the record has a reason for it.
 *
 * Sends one GET, and one PUT if nothing is in the way. Creates the session before the first run of a process. Reads the
 * session of an earlier run that is not over.
 *
 * @param choose - finds the reason in the record, at this time by the schedule's clock
 * @throws LeaseholdError of a refusal
 */
export async function begin(
  target: ScheduleTarget,
  choose: (record: ScheduleRecord, now: number) => Occasion | undefined,
  signal: AbortSignal,
): Promise<Beginning> {
  const { clock, context } = target;
  const record = await readSchedule(target, signal);
  if (!record) return AGAIN;
  if (record.isNewer) return { kind: 'taken' };
  // The answer may have corrected the clock.
  const occasion = choose(record, clock.now());
  if (!occasion) return { kind: 'taken' };
  if (!isDue(target, occasion)) return AGAIN;
  // Further tries know themselves whether the job is paused, and what a person asks for runs all the same.
  const isOfSchedule = occasion.tryNumber === 1 && occasion.request === undefined;
  if (isOfSchedule && isSkipped(record, occasion.tick)) return { kind: 'paused' };
  if (record.run && !(await isOver(target, record.run, signal))) {
    return { kind: 'running', run: record.run };
  }
  const delay = occasion.notBefore - clock.now();
  if (delay > 0) return { kind: 'too-soon', delay };
  const session = await unlessAborted(context.sessions.current(), signal);
  // These requests may have taken long.
  if (!session || !isDue(target, occasion)) return AGAIN;
  const begun = await enter(target, record, session, occasion, signal);
  return begun ? { kind: 'begun', begun } : AGAIN;
}

/** Whether it is neither too early nor too late for the run, and no later tick is due. */
function isDue({ clock, ticks }: ScheduleTarget, { tick, until }: Occasion): boolean {
  const now = clock.now();
  return tick <= now && now <= until && (ticks.latest(now) ?? -Infinity) <= tick;
}

/** Whether the process of the run is dead or has stopped it, although the record still names the run. */
async function isOver(
  target: ScheduleTarget,
  run: RunEntry,
  signal: AbortSignal,
): Promise<boolean> {
  const { sessions, deaths } = target.context;
  const entry = entryOf(run);
  if (sessions.standsFor(entry)) return false;
  sessions.disownStrays([entry]);
  if (isOverdue(target, run)) return true;
  return deaths.provenDeadNow(entry, target.name.original, signal);
}

/**
 * Whether the run is in the record for longer than it may last. Then no process knows of it, even if its session is alive:
 * an edit or a restore of etcd has brought it back.
 */
function isOverdue({ sighting, context }: ScheduleTarget, run: RunEntry): boolean {
  const now = context.parts.clock.now();
  // That process began to count before the run was seen here, but its clock may be slower by the margin.
  return now - sighting.see(run.id, now) > (run.atMost + GRACE_MS) / (1 - MARGIN);
}

/** A run of this process. The record is known to name it. */
export interface Begun {
  readonly attempt: Attempt;
  readonly run: RunEntry;
  readonly record: ScheduleRecord;
  /** The last moment at which the record did not name it yet, on the monotonic clock. */
  readonly sentAt: number;
}

/**
 * Writes into the record that the run has begun, by compare-and-swap. If an answer is lost, it reads the
 * record and sends the write again until one of them is stored, or none can be any more. So it is known whether the run
 * has begun. The run is taken back if `signal` aborts meanwhile, if the tick is not due any more, if the session is
 * lost, or if the time of the run is up.
 *
 * @param record - names no other run, or one that is over
 * @returns undefined if another process was faster, or if the run was taken back
 * @throws LeaseholdError of a refusal
 */
async function enter(
  target: ScheduleTarget,
  record: ScheduleRecord,
  session: Session,
  occasion: Occasion,
  signal: AbortSignal,
): Promise<Begun | undefined> {
  const { context, plan, clock, name } = target;
  const { api, parts, identity } = context;
  const attempt = session.newAttempt(name.lease);
  const { id } = attempt;
  const { tick, tryNumber, retries, firstBegan, request, ends } = occasion;
  const fence = (record.version + 1n) * FENCE_SCALE;
  const runFrom = (began: number): RunEntry => ({
    id,
    session: session.name,
    sessionUid: session.uid,
    ttl: session.ttl,
    process: identity,
    tick,
    began,
    atMost: Math.ceil(Math.min(plan.atMost, ends - began)),
    fence,
    tryNumber,
    retries,
    firstBegan,
    request,
  });
  let run = runFrom(clock.now());
  let sentAt = 0;
  let entered: ScheduleRecord | undefined;
  // Whether the API server may have stored a write that names the run, or may still do so.
  let isDoubtful = false;
  try {
    while (!entered && !signal.aborted && session.valid && isDue(target, occasion)) {
      if (!isDoubtful) sentAt = parts.clock.now();
      run = runFrom(clock.now());
      const outcome = await api.replace(withRun(record, plan, run, parts.clock.wall()));
      isDoubtful ||= outcome.kind === 'done' || (outcome.kind === 'unknown' && outcome.sent);
      if (outcome.kind === 'done') {
        entered = parseSchedule(outcome.body);
      } else if (isDoubtful) {
        const readAt = parts.clock.now();
        const read = await api.get(name.lease);
        const found = whatBecame(read, record, id);
        if (found === 'impossible') {
          isDoubtful = false;
          break;
        }
        entered = found;
        // The record has not changed, so no write was stored before this read.
        if (!entered && read.kind === 'done') sentAt = readAt;
        // If a write conflicts although the record has not changed, its outcome is unknown, too.
        const isUnclear = read.kind !== 'done' || !isConflict(outcome);
        if (!entered && isUnclear) {
          await target.trouble.wait(read.kind === 'done' ? outcome : read, 'write', signal);
        }
      } else if (isConflict(outcome) || isMissing(outcome)) {
        break;
      } else {
        await target.trouble.wait(outcome, 'write', signal);
      }
    }
    if (entered) target.trouble.over();
    // The run must not start any more. Another process or session may begin it again.
    const isOver = parts.clock.now() - sentAt >= run.atMost;
    if (signal.aborted || !session.valid || isOver) entered = undefined;
  } finally {
    if (!entered) {
      attempt.leave();
      if (!isDoubtful || (await takeBack(target, record, attempt, signal))) attempt.gone();
      else attempt.disown('it is unknown whether its run has begun');
    }
  }
  return entered && { attempt, run, record: entered, sentAt };
}

/**
 * Finds out whether a write without an answer was stored. Returns the record if so, undefined if it may still be stored,
 * and `impossible` if another write was stored instead.
 */
function whatBecame(
  read: LeaseOutcome,
  { lease }: ScheduleRecord,
  id: string,
): ScheduleRecord | 'impossible' | undefined {
  if (isMissing(read)) return 'impossible';
  if (read.kind !== 'done') return undefined;
  const { uid, resourceVersion } = read.body.metadata;
  if (uid !== lease.metadata.uid) return 'impossible';
  if (resourceVersion === lease.metadata.resourceVersion) return undefined;
  const stored = parseSchedule(read.body);
  return stored.run?.id === id ? stored : 'impossible';
}

/**
 * Ensures that a run has not begun and never will, if nobody knows whether the write that begins it was stored. It writes
 * the previous record again, so that the doubtful write conflicts or is undone, and others can run the tick. Sends a GET
 * and a PUT.
 *
 * @param before - the record before the run
 * @returns whether the run cannot begin any more; never rejects
 */
async function takeBack(
  target: ScheduleTarget,
  before: ScheduleRecord,
  { session, id }: Attempt,
  stop: AbortSignal,
): Promise<boolean> {
  const { api, parts } = target.context;
  const { uid, resourceVersion } = before.lease.metadata;
  try {
    const isOut = await writeOutcome(target, session, undefined, stop, (lease) => {
      if (!lease || lease.metadata.uid !== uid) return { result: true };
      const record = parseSchedule(lease);
      const isSame = lease.metadata.resourceVersion === resourceVersion;
      if (!isSame && record.run?.id !== id) return { result: true };
      return {
        write: () => api.replace(withoutRun(record, before, parts.clock.wall())),
        done: () => true,
      };
    });
    return isOut ?? false;
  } catch {
    // The write was refused, or somebody has edited the record: the session disowns the attempt instead.
    return false;
  }
}
