import { diagnoseTakeover } from '../../diagnosis/elections.ts';
import { skippedTicks } from '../../diagnosis/job-timing.ts';
import { diagnoseJob, type ScheduleProblem } from '../../diagnosis/jobs.ts';
import { diagnoseLockServer, type LockServerProblem } from '../../diagnosis/lock-servers.ts';
import {
  causeText,
  needsAttention,
  remedyText,
  type Problem as Diagnosed,
} from '../../diagnosis/problem.ts';
import { Diagnosis, type Deadlock } from '../../inspect/diagnosis.ts';
import type { Facts, ScheduleFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type {
  DeadlockView,
  ElectionView,
  LockServerView,
  ScheduleView,
  SessionView,
  View,
} from '../../inspect/views.ts';
import { commandText } from '../../cli-runtime/output/command-line.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { counted } from '../../cli-runtime/output/mode-text.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import { actionOn, breakDeadlock, waitsSince } from './actions.ts';
import {
  keyOf,
  parseTimestamp,
  nameInLock,
  nameOfProcess,
  sentenceOf,
  type ServicePods,
  type Subject,
  type Problem,
} from '../shared/messages.ts';
import { presentLockProblem, type Presentation } from './lock-problems.ts';
import { countLiveServers, subjectOf } from './rows.ts';
import type { PodContext } from './pod-context.ts';
import { podProblems } from './pod-problems.ts';
import { isTerraform, terraformProblem } from './terraform.ts';

const MAX_SKIPPED = 1_000;

/** Lists the most important problem of each Lease, sorted by severity and then newest first. */
export function findProblems(snapshot: Snapshot, podContext: PodContext): Problem[] {
  const diagnosis = new Diagnosis(snapshot, podContext.restarted);
  const others = snapshot
    .withoutInternalLocks(snapshot.facts)
    .flatMap((facts) => problemsOf(facts, diagnosis, podContext));
  const terraform = snapshot.facts
    .filter(isTerraform)
    .flatMap((facts) => terraformProblem(facts, snapshot.at) ?? []);
  return [
    ...diagnosis.deadlocks.map((one) => deadlock(one, snapshot)),
    ...podProblems(snapshot),
    ...others,
    ...terraform,
  ].sort((a, b) => severity(b) - severity(a) || (b.since ?? 0) - (a.since ?? 0));
}

function severity({ tone }: Problem): number {
  return tone === 'bad' ? 1 : 0;
}

function problemsOf(facts: Facts, diagnosis: Diagnosis, { damage, pods }: PodContext): Problem[] {
  const { snapshot } = diagnosis;
  const { at } = snapshot;
  const first = <One extends Diagnosed>(
    problems: readonly One[],
    present: (problem: One) => Presentation | undefined,
  ): Problem[] => {
    const problem = problems.find(needsAttention);
    const presentation = problem && present(problem);
    if (!problem || !presentation) return [];
    const sentence = sentenceOf(causeText(problem, at));
    const since = problem.since ?? null;
    return [
      {
        ...baseProblem(snapshot.view(facts)),
        ...toneAndRemedy(problem),
        sentence,
        since,
        ...presentation,
      },
    ];
  };
  switch (facts.kind) {
    case 'lock':
      return first(diagnosis.ofLock(facts), (problem) =>
        presentLockProblem(snapshot.view(facts), problem, at, damage.get(keyOf(facts))),
      );
    case 'session':
      return first(diagnosis.of(facts), () => overdueSession(snapshot.view(facts)));
    case 'election': {
      const view = snapshot.view(facts);
      return [
        ...first(diagnosis.of(facts), () => withoutLeader(view)),
        ...first(diagnoseTakeover(view), (problem) => takenOver(view, problem)),
      ];
    }
    case 'schedule':
      return first(diagnoseJob(facts, at), (problem) => jobProblem(problem, facts, snapshot));
    case 'server': {
      const view = snapshot.view(facts);
      return first(diagnoseLockServer(view), (problem) =>
        serverProblem(view, problem, pods.get(keyOfView(view))),
      );
    }
    case 'state':
    case 'other':
      return [];
  }
}

function toneAndRemedy(problem: Diagnosed): Pick<Problem, 'tone' | 'remedy'> {
  return {
    tone: problem.severity === 'bad' ? 'bad' : 'warn',
    remedy: remedyText(problem.remedy, commandText),
  };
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

function deadlock(problem: Deadlock, snapshot: Snapshot): Problem {
  const view = problem.cycle;
  const { members } = view;
  const names = members.map(nameOfProcess);
  const all = [names.slice(0, -1).join(', '), names.at(-1)].join(' and ');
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
    ...toneAndRemedy(problem),
    id: `deadlock/${locksIn(view).sort().join()}`,
    state: 'deadlock',
    since: Math.max(...members.map((member) => waitsSince(member, snapshot))),
    sentence: `${all} wait for each other.`,
    affected: '',
    ...(action && { action }),
  };
}

/** Shows an overdue session only if it holds a lock. A session without locks cannot block other processes. */
function overdueSession(view: SessionView): Presentation | undefined {
  if (view.holds.length === 0) return undefined;
  return {
    state: 'overdue',
    sentence: 'This session stopped renewing: its process has died or cannot reach the API server.',
    affected: `Holds: ${listed(view.holds, 2)}`,
    action: actionOn('revoke', view),
  };
}

function withoutLeader(view: ElectionView): Presentation {
  return {
    since: parseTimestamp(view.renewed),
    state: 'no leader',
    sentence: `${view.leader ?? 'The leader'} stopped renewing, and no candidate takes over.`,
  };
}

function takenOver({ since }: ElectionView, { cause }: Diagnosed): Presentation {
  // The cause starts with the leader's name, which must not be capitalized.
  return { since: parseTimestamp(since), state: 'taken over', sentence: `${cause}.` };
}

function jobProblem(
  { kind }: ScheduleProblem,
  facts: ScheduleFacts,
  snapshot: Snapshot,
): Presentation {
  if (kind === 'job-unreadable') return { state: 'blocked' };
  return { paused, late, failing }[kind](snapshot.view(facts), facts, snapshot.at);
}

function paused(view: ScheduleView, facts: ScheduleFacts, at: number): Presentation {
  const by = view.pausedBy === null ? '' : ` by ${view.pausedBy}`;
  const reason = view.pausedReason === null ? '' : `: ‘${view.pausedReason}’`;
  const skipped = skippedTicks(facts, at, MAX_SKIPPED);
  return {
    state: 'paused',
    sentence: `Paused${by}${reason}.`,
    affected: `${skipped === MAX_SKIPPED ? 'over ' : ''}${counted(skipped, 'run')} skipped`,
    action: actionOn('resume', view),
  };
}

function late({ last }: ScheduleView): Presentation {
  const by = last ? ` ${last.process} ran it last.` : '';
  return { state: 'late', sentence: `The job is due, but no process starts it.${by}` };
}

function failing(view: ScheduleView): Presentation {
  const message = view.last?.message ? `: ${view.last.message}` : '';
  const sentence = `Its last run failed${message}. It is not retried.`;
  return { state: 'failed', sentence, action: actionOn('trigger', view) };
}

function serverProblem(
  view: LockServerView,
  { kind, cause }: LockServerProblem,
  { expected = null, ended = null, stuck = null }: Partial<ServicePods> = {},
): Presentation {
  const liveCount = countLiveServers(view);
  const why = stuck
    ? ` Pod ${stuck.pod} does not start: ${stuck.why}.`
    : ended
      ? ` Last termination, in Pod ${ended.pod}: ${ended.why}.`
      : '';
  if (kind === 'no-server') {
    const affected = 'all clients of this lock server';
    return { state: 'down', sentence: sentenceOf(cause) + why, affected };
  }
  const all = Math.max(liveCount, expected ?? view.servers.length);
  const run =
    all === 1
      ? 'Only one server is running'
      : `${String(liveCount)} of ${String(all)} servers ${liveCount === 1 ? 'is' : 'are'} running`;
  const missing = view.partsWithoutServer.length;
  if (kind === 'partitions-unserved') {
    const sentence = `${run}. Locks in ${String(missing)} of ${String(view.parts)} partitions are unavailable for a few seconds, until other servers take over.`;
    return { state: 'partial', sentence: sentence + why };
  }
  const pod = view.servers[0]?.pod;
  const sentence = `${run}${pod ? `, in Pod ${pod}` : ''}. If it stops, locks are unavailable until another server starts.`;
  return { state: 'one server', sentence: sentence + why };
}
