import { upcomingProblems } from '../../protocol/job-problems.ts';
import { ticksOf } from '../../protocol/ticks.ts';
import type { Facts, ScheduleFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type {
  DeadlockView,
  ElectionView,
  LockServerView,
  LockView,
  ScheduleView,
  SessionView,
  View,
} from '../../inspect/views.ts';
import { checkLeases } from '../../admin/doctor/check-leases.ts';
import { checkServerLeases } from '../../admin/doctor/check-lock-servers.ts';
import { checkStuck, deadlockFinding, lastingDeadlocks } from '../../admin/doctor/check-stuck.ts';
import type { Finding } from '../../admin/doctor/finding.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { counted, podHoldText } from '../../cli-runtime/output/mode-text.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import { actionOn, deletePod, breakDeadlock, removeEntry, waitsSince } from './actions.ts';
import {
  keyOf,
  parseTimestamp,
  nameInLock,
  nameOfProcess,
  sentenceOf,
  type UnreadableEntry,
  type ServicePods,
  type Subject,
  type Problem,
} from '../shared/messages.ts';
import { countLiveServers, subjectOf } from './rows.ts';
import type { PodContext } from './pod-context.ts';
import { podProblems } from './pod-problems.ts';
import { isTerraform, terraformProblem } from './terraform.ts';

/** A queue is reported after making no progress for this many TTLs: a minute with the default TTL of 15 s. */
const STUCK_AFTER_TTLS = 4;
/** A live holder that blocks others for this long counts as hung. */
const HUNG_AFTER_SECONDS = 300;
/** How long the dashboard shows the warning that a leader stopped renewing and was replaced. */
const SHOW_TAKEOVER_SECONDS = 600;
const MAX_SKIPPED = 1_000;

/** Finds the problems in all Leases, sorted by severity and then newest first. */
export function findProblems(snapshot: Snapshot, podContext: PodContext): Problem[] {
  const deadlocks = lastingDeadlocks(snapshot);
  const blocked = new Set(deadlocks.flatMap(locksIn));
  const ofPods = podProblems(snapshot);
  // A problem of a Pod explains why its lock makes no progress. An unreadable entry is a cause of its own.
  const explained = new Set(ofPods.map(keyOf));
  const others = [...snapshot.byNamespace().values()]
    .filter(({ facts }) => facts.some(({ kind }) => kind !== 'other'))
    .flatMap((namespace) => problemsInNamespace(namespace, podContext))
    .filter((problem) => !blocked.has(keyOf(problem)))
    .filter((problem) => problem.state === 'blocked' || !explained.has(keyOf(problem)));
  const terraform = snapshot.facts
    .filter(isTerraform)
    .flatMap((facts) => terraformProblem(facts, snapshot.at) ?? []);
  return [
    ...deadlocks.map((one) => deadlock(one, snapshot)),
    ...ofPods,
    ...others,
    ...terraform,
  ].sort((a, b) => severity(b) - severity(a) || (b.since ?? 0) - (a.since ?? 0));
}

function severity({ tone }: Problem): number {
  return tone === 'bad' ? 1 : 0;
}

/** Runs the checks of `leasehold doctor` on one namespace. */
function problemsInNamespace(snapshot: Snapshot, podContext: PodContext): Problem[] {
  const { facts } = snapshot;
  const namespace = facts[0]?.namespace ?? '';
  const findings = [
    ...checkLeases(namespace, snapshot),
    ...checkStuck(namespace, snapshot, false, podContext.restarted, STUCK_AFTER_TTLS),
  ].filter(({ level }) => level === 'bad' || level === 'warning');
  const named = new Map(
    findings.length === 0 ? [] : facts.map((one) => [`${one.kind} ${one.name}`, one]),
  );
  const viewOf = (kind: Facts['kind'], name: unknown): View[] => {
    const found = typeof name === 'string' ? named.get(`${kind} ${name}`) : undefined;
    return found ? [snapshot.view(found)] : [];
  };
  const problems = [
    ...findings.flatMap((finding) => problemsOfFinding(finding, viewOf, podContext)),
    ...facts.flatMap((one) => problemsOfFacts(one, snapshot, findings, podContext)),
  ];
  // Keep only the first problem of each object, because the more informative checks run first.
  return [...Map.groupBy(problems, keyOf).values()].flatMap(([first]) => first ?? []);
}

function problemsOfFinding(
  finding: Finding,
  viewOf: (kind: Facts['kind'], name: unknown) => View[],
  podContext: PodContext,
): Problem[] {
  const { check, data = {}, remedy = '' } = finding;
  if (check === 'sessions') {
    return (data.silent as string[])
      .flatMap((name) => viewOf('session', name))
      .flatMap((view) => (view.kind === 'Session' ? overdueSession(view) : []));
  }
  return [
    ...[data.lock, data.orphaned, data.locks].flat().flatMap((name) => viewOf('lock', name)),
    ...viewOf('election', data.election),
  ].flatMap((view) => {
    if (view.kind === 'Election') return withoutLeader(view, remedy);
    if (view.kind !== 'Lock') return [];
    if (check === 'unreadable')
      return unreadable(view, remedy, podContext.damage.get(keyOfView(view)));
    return check === 'locks' ? orphanedLock(view, remedy) : stuckLock(view, finding, remedy);
  });
}

/**
 * Finds the problems of jobs, elections and lock servers. These checks are separate from `leasehold doctor`, because
 * the dashboard uses other texts and reports more problems.
 */
function problemsOfFacts(
  facts: Facts,
  snapshot: Snapshot,
  findings: readonly Finding[],
  podContext: PodContext,
): Problem[] {
  if (facts.kind === 'schedule') return jobProblems(facts, snapshot, findings);
  if (facts.kind === 'election') return replacedLeader(snapshot.view(facts));
  if (facts.kind !== 'server') return [];
  const view = snapshot.view(facts);
  const finding = checkServerLeases(view, facts.namespace);
  return finding ? [serverProblem(view, finding, podContext.pods.get(keyOfView(view)))] : [];
}

function keyOfView(view: View): string {
  return keyOf(subjectOf(view));
}

function baseProblem(view: View): Subject & Pick<Problem, 'id' | 'affected' | 'since'> {
  return { ...subjectOf(view), id: keyOfView(view), affected: waiters(view), since: null };
}

/** Lists the waiters by process name. */
function waiters(view: View): string {
  if (view.kind !== 'Lock' || view.queue.length === 0) return '';
  const { namespace, queue, pods } = view;
  const names = [
    ...new Set(queue.map((waiter) => nameInLock(waiter, namespace))),
    ...(pods?.beyondQueue ?? []).map(({ podLock }) => podText(podLock, namespace)),
  ];
  return `Waiting: ${listed(names, 2)}`;
}

function locksIn({ members }: DeadlockView): string[] {
  return members.map(({ holds }) => keyOf({ kind: 'lock', ...holds }));
}

function deadlock(view: DeadlockView, snapshot: Snapshot): Problem {
  const { members } = view;
  const names = members.map(nameOfProcess);
  const all = [names.slice(0, -1).join(', '), names.at(-1)].join(' and ');
  const { remedy } = deadlockFinding(view);
  const action = breakDeadlock(view, snapshot);
  const every = members.map(({ holds }): Subject => ({ kind: 'lock', ...holds }));
  // Remove duplicates: several processes may hold the same lock.
  const locks = [...new Map(every.map((lock) => [keyOf(lock), lock])).values()];
  const [{ namespace, name, lease } = { namespace: '', name: '', lease: '' }] = locks;
  return {
    kind: 'lock',
    namespace,
    name,
    lease,
    locks,
    remedy,
    id: `deadlock/${locksIn(view).sort().join()}`,
    tone: 'bad',
    state: 'deadlock',
    since: Math.max(...members.map((member) => waitsSince(member, snapshot))),
    sentence: `${all} wait for each other.`,
    affected: '',
    ...(action && { action }),
  };
}

function unreadable(
  view: LockView,
  remedy: string,
  [damage]: readonly UnreadableEntry[] = [],
): Problem {
  const [attempt] = view.unreadableHolders;
  const base = { ...baseProblem(view), remedy, since: damage?.at ?? null };
  if (attempt === undefined) {
    const sentence = 'An entry in its queue cannot be read and is ignored.';
    return { ...base, tone: 'warn', state: 'damaged', sentence };
  }
  const what = damage?.by ? `Its entry was edited by ${damage.by} and` : 'The entry of its holder';
  const holder = view.probableHolders.find(({ sessionState }) => sessionState === 'live');
  const lives = holder ? ` ${nameOfProcess(holder)} is alive and probably holds it.` : '';
  return {
    ...base,
    tone: 'bad',
    state: 'blocked',
    sentence: `${what} cannot be read. The lock cannot be acquired.${lives}`,
    action: holder?.pod ? deletePod(view.namespace, holder.pod) : removeEntry(view, attempt),
  };
}

function stuckLock(view: LockView, { message, data }: Finding, remedy: string): Problem {
  const { namespace, name, holders, queue, state, waiting = queue.length } = view;
  const [holder] = holders;
  const base = {
    ...baseProblem(view),
    remedy,
    since: parseTimestamp(holder?.since),
    tone: 'warn' as const,
  };
  const ended = holders.find(({ session }) => session === data?.session);
  if (ended) {
    const sentence = `${nameOfProcess(ended)} holds it, but has ended or stopped renewing.`;
    const action = actionOn('revoke', { namespace, lease: ended.session });
    return { ...base, state: 'deserted', sentence, action };
  }
  if (!holder || state !== 'held') return { ...base, state, sentence: sentenceOf(message) };
  const { pod, podLock } = holder;
  if (podLock) {
    const sentence = `Held by ${podText(podLock, namespace)}, ${podHoldText(podLock)}. ${String(waiting)} waiting.`;
    // A Job may run for hours, so this is never more than a warning, and offers no button.
    return { ...base, state: 'held long', sentence };
  }
  const who = pod ? `Pod ${pod}` : nameOfProcess(holder);
  return {
    ...base,
    tone: Number(data?.seconds) >= HUNG_AFTER_SECONDS ? 'bad' : 'warn',
    state: 'held long',
    sentence: `Held by ${who}, which is alive. ${String(waiting)} waiting.`,
    action: pod ? deletePod(namespace, pod, { lock: name }) : actionOn('ask', view),
  };
}

function orphanedLock(view: LockView, remedy: string): Problem {
  const next =
    view.queue.length === 0
      ? 'The next process that wants the lock gets it after one TTL.'
      : 'The first waiter gets the lock after one TTL.';
  const sentence = `The session of its holder was deleted. ${next}`;
  const since = parseTimestamp(view.holders[0]?.since);
  return { ...baseProblem(view), since, tone: 'warn', state: 'deserted', sentence, remedy };
}

/**
 * Reports an overdue session only if the session holds a lock. A session without locks cannot block other processes.
 */
function overdueSession(view: SessionView): Problem[] {
  const { holds, lease, namespace, renewed } = view;
  if (holds.length === 0) return [];
  return [
    {
      ...baseProblem(view),
      since: parseTimestamp(renewed),
      tone: 'warn',
      state: 'overdue',
      sentence: 'It stopped renewing: its process has died or is cut off.',
      affected: `Holds: ${listed(holds, 2)}`,
      remedy: cmd`leasehold revoke ${lease} -n ${namespace}`,
      action: actionOn('revoke', view),
    },
  ];
}

function withoutLeader(view: ElectionView, remedy: string): Problem {
  return {
    ...baseProblem(view),
    since: parseTimestamp(view.renewed),
    tone: 'bad',
    state: 'no leader',
    sentence: `${view.leader ?? 'The leader'} stopped renewing, and no candidate takes over.`,
    remedy,
  };
}

function replacedLeader(view: ElectionView): Problem[] {
  const { state, last, leader, since } = view;
  const isRecent = (last?.endedAgoSeconds ?? Infinity) <= SHOW_TAKEOVER_SECONDS;
  if (state !== 'led' || last?.reason !== 'silent' || !isRecent) return [];
  return [
    {
      ...baseProblem(view),
      since: parseTimestamp(since),
      tone: 'warn',
      state: 'taken over',
      sentence: `${leader ?? 'Another one'} leads. ${last.leader} stopped renewing.`,
      remedy: `If ${last.leader} still works as the leader, restart it.`,
    },
  ];
}

function jobProblems(
  facts: ScheduleFacts,
  snapshot: Snapshot,
  findings: readonly Finding[],
): Problem[] {
  const view = snapshot.view(facts);
  if (view.unreadable !== null) {
    const remedy = cmd`leasehold describe ${view.name} -n ${view.namespace}`;
    const sentence = sentenceOf(view.unreadable);
    return [{ ...baseProblem(view), tone: 'bad', state: 'blocked', sentence, remedy }];
  }
  const remedies = findings.filter(({ data }) => data?.schedule === facts.name);
  return upcomingProblems(facts)
    .filter(({ from }) => snapshot.at > from)
    .map(({ kind, since }, index) => {
      const base = { ...baseProblem(view), since, remedy: remedies[index]?.remedy ?? '' };
      if (kind === 'paused') return { ...base, ...paused(view, facts, snapshot.at) };
      return { ...base, ...(kind === 'late' ? late(view) : failing(view)) };
    });
}

type ProblemDescription = Pick<Problem, 'tone' | 'state' | 'sentence' | 'action'> & {
  affected?: string;
};

function paused(view: ScheduleView, facts: ScheduleFacts, at: number): ProblemDescription {
  const by = view.pausedBy === null ? '' : ` by ${view.pausedBy}`;
  const reason = view.pausedReason === null ? '' : `: ‘${view.pausedReason}’`;
  const skipped = skippedTicks(facts, at);
  return {
    tone: 'warn',
    state: 'paused',
    sentence: `Paused${by}${reason}.`,
    affected: `${skipped === MAX_SKIPPED ? 'over ' : ''}${counted(skipped, 'run')} skipped`,
    action: actionOn('resume', view),
  };
}

function skippedTicks({ plan, pausing }: ScheduleFacts, at: number): number {
  if (!plan || pausing?.since === undefined) return 0;
  if (plan.every !== undefined) {
    const skipped = Math.floor(at / plan.every) - Math.floor(pausing.since / plan.every);
    return Math.min(MAX_SKIPPED, skipped);
  }
  const ticks = ticksOf(plan);
  let count = 0;
  let tick = ticks.next(pausing.since);
  while (tick !== undefined && tick <= at && count < MAX_SKIPPED) {
    count += 1;
    tick = ticks.next(tick);
  }
  return count;
}

function late({ last }: ScheduleView): ProblemDescription {
  const by = last ? ` ${last.process} ran it last.` : '';
  return { tone: 'bad', state: 'late', sentence: `It is due, but no process starts it.${by}` };
}

function failing(view: ScheduleView): ProblemDescription {
  const message = view.last?.message ? `: ${view.last.message}` : '';
  const sentence = `Its last run failed${message}. It is not retried.`;
  return { tone: 'bad', state: 'failed', sentence, action: actionOn('trigger', view) };
}

function serverProblem(
  view: LockServerView,
  { message, level, remedy = '' }: Finding,
  { expected = null, ended = null, stuck = null }: Partial<ServicePods> = {},
): Problem {
  const liveCount = countLiveServers(view);
  const base = { ...baseProblem(view), tone: level === 'bad' ? 'bad' : 'warn', remedy } as const;
  const why = stuck
    ? ` Pod ${stuck.pod} does not start: ${stuck.why}.`
    : ended
      ? ` Last termination, in Pod ${ended.pod}: ${ended.why}.`
      : '';
  if (liveCount === 0) {
    const affected = 'all clients of this lock server';
    return { ...base, state: 'down', sentence: sentenceOf(message) + why, affected };
  }
  const all = Math.max(liveCount, expected ?? view.servers.length);
  const run =
    all === 1
      ? 'Only one server is running'
      : `${String(liveCount)} of ${String(all)} servers ${liveCount === 1 ? 'is' : 'are'} running`;
  const missing = view.partsWithoutServer.length;
  if (missing > 0) {
    const sentence = `${run}. Locks in ${String(missing)} of ${String(view.parts)} partitions are unavailable for a few seconds, until other servers take over.`;
    return { ...base, state: 'partial', sentence: sentence + why };
  }
  const pod = view.servers[0]?.pod;
  const sentence = `${run}${pod ? `, in Pod ${pod}` : ''}. If it stops, locks are unavailable until another server starts.`;
  return { ...base, state: 'one server', sentence: sentence + why };
}
