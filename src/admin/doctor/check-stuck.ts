import { upcomingProblems } from '../../protocol/job-problems.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { maxStallMs } from '../../protocol/queue-stall.ts';
import { deadlocksIn } from '../../inspect/deadlocks.ts';
import type { LockFacts, ScheduleFacts, SessionFacts } from '../../inspect/facts.ts';
import { pauseView } from '../../inspect/schedule-view.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type {
  DeadlockMemberView,
  DeadlockView,
  ElectionView,
  HolderView,
  LockView,
} from '../../inspect/views.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { pauseText } from '../output/schedule-lines.ts';
import { durationText, listed } from '../../cli-runtime/output/text.ts';
import type { Finding, ProblemFinding } from './finding.ts';

const MAX_FREE_WAIT_MS = 30_000;

/**
 * Finds the locks, elections and jobs of a namespace that make no progress.
 *
 * @param isBlocked - whether another check has already found a blocked lock
 * @param restarted - sessions whose container has restarted, which proves that their process has exited
 * @param ttls - how long a queue may stall, in TTLs of the first waiter; the limit is at least a minute
 */
export function checkStuck(
  namespace: string,
  snapshot: Snapshot,
  isBlocked = false,
  restarted: ReadonlySet<string> = new Set(),
  ttls?: number,
): Finding[] {
  const { at } = snapshot;
  const all = snapshot.withoutInternalLocks(snapshot.facts);
  const findings = all.flatMap((facts): Finding | Finding[] => {
    switch (facts.kind) {
      case 'lock': {
        // Fast path: there may be ten thousand locks, and most have no waiters.
        if (facts.queue.length === 0 && !isLeftBehind(facts, at)) return [];
        const view = snapshot.view(facts);
        const ended = endedHolder(view, namespace, restarted);
        return ended ?? stuckLock(facts, view, at, namespace, ttls) ?? [];
      }
      case 'election':
        return leaderlessElection(snapshot.view(facts), namespace) ?? [];
      case 'schedule':
        return jobFindings(facts, at, namespace);
      default:
        return [];
    }
  });
  if (findings.length > 0 || isBlocked) return findings;
  const watched = all.some(({ kind }) => kind === 'lock' || kind === 'schedule');
  return watched ? [{ check: 'stuck', level: 'good', message: 'no lock and no job is stuck' }] : [];
}

function waitersOf({ queue, pods }: LockView): {
  readonly waiting: number;
  readonly waits: string;
} {
  const live = queue.filter(({ sessionState }) => sessionState === 'live');
  const waiting = live.length + (pods?.beyondQueue.length ?? 0);
  return { waiting, waits: `${String(waiting)} ${waiting === 1 ? 'waits' : 'wait'}` };
}

/**
 * Reports a lock that is blocked by a dead or probably dead holder. The waiters cannot take the lock until the holder's
 * TTL expires.
 */
function endedHolder(
  view: LockView,
  namespace: string,
  restarted: ReadonlySet<string>,
): Finding | undefined {
  const { waiting, waits } = waitersOf(view);
  const isEnded = (holder: HolderView): boolean => restarted.has(holder.session);
  const ended = view.holders.find((holder) => isEnded(holder) || hasProbablyEnded(holder));
  if (waiting === 0 || !ended) return undefined;
  const { process, session, silentSeconds, sessionRemainingSeconds } = ended;
  const why = isEnded(ended)
    ? 'has ended: its container was restarted'
    : `has probably ended: it renewed ${durationText(silentSeconds ?? 0)} ago`;
  const revoke = cmd`leasehold revoke ${session} --now -n ${namespace}`;
  return {
    check: 'stuck',
    level: 'warning',
    message: `${process ?? session} holds lock ${view.name}, and ${why}. ${waits}, for ${durationText(sessionRemainingSeconds ?? 0)} more`,
    remedy: isEnded(ended) ? revoke : `if its process is gone: ${revoke}`,
    data: { lock: view.name, session },
  };
}

function stuckLock(
  facts: LockFacts,
  view: LockView,
  at: number,
  namespace: string,
  ttls: number | undefined,
): Finding | undefined {
  const [first] = facts.queue;
  const { waiting, waits } = waitersOf(view);
  if (isLeftBehind(facts, at)) {
    return {
      check: 'stuck',
      level: 'warning',
      message: `nobody uses lock ${view.name}, and nobody deletes its Lease: its programs may lack the verb delete on leases, and then cannot take it`,
      remedy: `compare their role with docs/permissions.md: ${cmd`kubectl auth can-i delete leases -n ${namespace} --as system:serviceaccount:${namespace}:NAME`}`,
      data: { lock: view.name },
    };
  }
  const granted = [...facts.holders.map(({ since }) => since), facts.grantedAt];
  const moved = Math.max(first?.since ?? at, ...granted.map((time) => time ?? 0));
  if (!first || waiting === 0 || at - moved <= maxWaitMs(view, stallTtl(facts), ttls))
    return undefined;
  const processes = view.holders.map(({ podLock, process, session }) =>
    podLock ? podText(podLock, namespace) : (process ?? session),
  );
  // Name the holders only if the lock is `held`. In other states the listed holder may be a killed process, which stays
  // in the Lease for a TTL.
  const state = view.state === 'held' ? `${listed(processes, 3)} holds it` : `it is ${view.state}`;
  return {
    check: 'stuck',
    level: 'warning',
    message: `lock ${view.name} has not moved for ${durationText((at - moved) / 1_000)}: ${state}, and ${waits}`,
    remedy: cmd`leasehold describe ${view.name} -n ${namespace}`,
    data: { lock: view.name, seconds: Math.floor((at - moved) / 1_000) },
  };
}

/**
 * Returns the TTL by which a stall is measured: that of the first process, preferably a waiter. Pods have no TTL, and
 * may wait for each other for hours.
 */
function stallTtl({ queue, holders }: LockFacts): number {
  return [...queue, ...holders].find((entry) => !podOfEntry(entry))?.ttl ?? Infinity;
}

/**
 * Whether the lock's Lease is orphaned, that is, has had no holders or waiters for a while. Normally the last process
 * that uses a lock deletes the Lease immediately.
 */
function isLeftBehind(facts: LockFacts, at: number): boolean {
  const { holders, queue, unreadableHolders, unreadableQueue, resized, grantedAt } = facts;
  const entries = [holders, queue, unreadableHolders, unreadableQueue];
  const isEmpty = entries.every(({ length }) => length === 0) && resized === undefined;
  return isEmpty && grantedAt !== undefined && at - grantedAt > MAX_FREE_WAIT_MS;
}

/**
 * Returns how long a lock's queue may stall before the doctor reports the lock. The limit is short for a free lock,
 * because a healthy first waiter takes a free lock immediately.
 */
function maxWaitMs({ state }: LockView, ttl: number, ttls: number | undefined): number {
  return state === 'free' ? MAX_FREE_WAIT_MS : maxStallMs(ttl, ttls);
}

/**
 * Whether the holder has missed a renewal, and so has probably exited. Returns false if the holder's TTL expires within
 * 30 s, because the lock will soon be free anyway.
 */
function hasProbablyEnded({ silentSeconds, sessionRemainingSeconds }: HolderView): boolean {
  return silentSeconds !== null && (sessionRemainingSeconds ?? 0) > 30;
}

function leaderlessElection(view: ElectionView, namespace: string): Finding | undefined {
  if (view.state !== 'overdue') return undefined;
  const silence = durationText(view.renewedAgoSeconds ?? 0);
  return {
    check: 'stuck',
    level: 'warning',
    message: `election ${view.name} has no leader: ${view.leader ?? 'it'} renewed ${silence} ago, and no candidate takes over`,
    remedy: `check whether a candidate runs: ${cmd`kubectl get pods -n ${namespace}`}; only if its program was removed permanently: ${cmd`kubectl delete lease ${view.lease} -n ${namespace}`}`,
    data: { election: view.name, seconds: view.renewedAgoSeconds },
  };
}

function jobFindings(facts: ScheduleFacts, at: number, namespace: string): Finding[] {
  const { name, last } = facts;
  const job = [name, '-n', namespace];
  const pause = pauseText(pauseView(facts));
  const problems = upcomingProblems(facts).filter(({ from }) => at > from);
  return problems.map(({ kind, since }) => {
    const seconds = (at - since) / 1_000;
    const text = {
      late: {
        message: `job ${name} has been due for ${durationText(seconds)}, and no process starts it`,
        remedy: `check whether a process that runs it is up: ${cmd`leasehold describe ${job}`}`,
      },
      paused: {
        message: `job ${name} is paused${pause && ` (${pause})`}, and has skipped its ticks for ${durationText(seconds)}`,
        remedy: `if nobody needs that any more: ${cmd`leasehold resume ${job}`}`,
      },
      failing: {
        message: `the last run of job ${name} ended with outcome ${String(last?.outcome)}${last?.message ? ` (${last.message})` : ''}, and is not retried`,
        remedy: `find the reason: ${cmd`leasehold describe ${job}`}; when it is fixed, run the job: ${cmd`leasehold trigger ${job}`}`,
      },
    }[kind];
    const data = { schedule: name, seconds: Math.floor(seconds) };
    return { check: 'stuck', level: 'warning', ...text, data };
  });
}

/**
 * Returns the sessions that block other processes. A session blocks others if it holds a lock and the first waiter has
 * waited for at least 30 s.
 */
export function blockingSessions(snapshot: Snapshot): SessionFacts[] {
  return snapshot.facts.flatMap((facts) => {
    if (facts.kind !== 'lock') return [];
    const since = facts.queue[0]?.since;
    if (since === undefined || snapshot.at - since < MAX_FREE_WAIT_MS) return [];
    return facts.holders.flatMap((one) => snapshot.sessionOf(facts.namespace, one) ?? []);
  });
}

/**
 * A deadlock with the certainty `possible` is reported only after this many TTLs, because it may be a false alarm. For
 * example, one task of a process holds a lock while an unrelated task waits for a second lock. Such a wait usually ends
 * before this delay.
 */
const DEADLOCK_DELAY_TTLS = 2;
/** The maximum delay before a `possible` deadlock is reported, even if the TTL is long. */
const MAX_DEADLOCK_DELAY_SECONDS = 30;
const MAX_NAMED_WAITS = 4;

export function checkDeadlocks(snapshot: Snapshot): ProblemFinding[] {
  return lastingDeadlocks(snapshot).map(deadlockFinding);
}

/**
 * Returns the deadlocks to report. Omits a new deadlock with the certainty `possible`, because such a deadlock will
 * probably resolve on its own.
 */
export function lastingDeadlocks(snapshot: Snapshot): DeadlockView[] {
  const isLong = ({ session, waitsFor, waitedSeconds }: DeadlockMemberView): boolean => {
    const ttl = snapshot.sessionNamed(waitsFor.namespace, session)?.ttlSeconds ?? Infinity;
    return (waitedSeconds ?? 0) > Math.min(MAX_DEADLOCK_DELAY_SECONDS, DEADLOCK_DELAY_TTLS * ttl);
  };
  return deadlocksIn(snapshot).filter(
    ({ proof, members }) => proof !== 'possible' || members.every(isLong),
  );
}

export function deadlockFinding({ proof, members }: DeadlockView): ProblemFinding {
  const waits = members.map(
    (member) =>
      `${processOf(member)} holds ${member.holds.name} and waits for ${member.waitsFor.name}`,
  );
  const [first] = members;
  const namespace = first?.holds.namespace ?? '';
  const end = first?.pod
    ? cmd`kubectl delete pod ${first.pod} -n ${namespace}`
    : `end ${first ? processOf(first) : 'it'}`;
  return {
    check: 'deadlock',
    level: proof === 'possible' ? 'warning' : 'bad',
    message: `deadlock (${proof}): ${listed(waits, MAX_NAMED_WAITS)}`,
    remedy: `replace only one of these processes, and the others can continue: ${end}`,
    data: { namespace, proof, locks: members.map(({ holds }) => holds.name) },
  };
}

function processOf({ pod, process, session }: DeadlockMemberView): string {
  return pod ?? process ?? session;
}
