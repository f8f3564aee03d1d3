import type {
  EntryView,
  HolderView,
  LockPodsView,
  LockServerView,
  LockView,
  View,
} from '../../inspect/views.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { podHoldText } from '../../cli-runtime/output/mode-text.ts';
import type { DescribeContext } from './description.ts';
import { deletePodCommand, podRemedyCommands } from './pod-advice.ts';
import { serverPods } from './server-pods.ts';
import { durationText, printable } from '../../cli-runtime/output/text.ts';

/** No advice is given about waits that are shorter than this. */
const SHORT_WAIT_SECONDS = 10;
/** Each holder of a semaphore may have a problem. */
export const MAX_POD_PROBLEMS = 3;

/**
 * Additional input for the advice: restarted containers and a deadlock. The object's own Lease does not contain this
 * information.
 */
type AdviceContext = Partial<Pick<DescribeContext, 'restarted' | 'deadlock'>>;

/** One line of advice: a sentence, or a command that the user can copy. */
export type Advice = string | { readonly command: string };

/** The steps that an on-call engineer can take for this object. Empty if no action is needed. */
export function advice(view: View, { restarted, deadlock }: AdviceContext = {}): Advice[] {
  switch (view.kind) {
    case 'Lock':
      if (deadlock) return [`${deadlock.message}.`, `Remedy: ${deadlock.remedy}`];
      if (view.pods?.problems.length) return podProblemAdvice(view.pods);
      return (restarted && endedAdvice(view, restarted)) ?? lockAdvice(view);
    case 'Session':
      return view.state === 'overdue' && view.holds.length > 0
        ? [
            'If its process is gone, free its locks now instead of when the next waiter arrives:',
            revokeAdvice(view.lease, view.namespace),
          ]
        : [];
    case 'Election':
      return view.state === 'overdue'
        ? ['No candidate takes over: check whether any runs and can reach the API server.']
        : view.state === 'led'
          ? [
              'To let another candidate lead, for example if the work hangs:',
              { command: cmd`leasehold resign ${view.name} -n ${view.namespace}` },
              'If the leader does not react, delete its Pod.',
            ]
          : [];
    case 'Schedule':
      return view.state === 'unreadable'
        ? [
            'The job does not run until the Lease can be read: correct its annotations. Without them, or without the Lease, a tick may run twice.',
          ]
        : view.paused
          ? [
              'Somebody has paused it. To let it run again:',
              { command: cmd`leasehold resume ${view.name} -n ${view.namespace}` },
            ]
          : [];
    case 'State':
      return view.says === 'broken'
        ? [
            'A party gave up or died. When all parties know that, one of them starts again with reset().',
          ]
        : [];
    case 'LockServer':
      return serverAdvice(view);
    case 'Other':
      return [];
  }
}

function podProblemAdvice({ problems }: LockPodsView): Advice[] {
  const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
  return problems
    .slice(0, MAX_POD_PROBLEMS)
    .flatMap((problem) => [
      `${sentence(problem.remedy)}.`,
      ...podRemedyCommands(problem).flatMap(({ purpose, command }) => [
        `${sentence(purpose)}:`,
        { command },
      ]),
    ]);
}

function serverAdvice({ name, namespace, state, servers }: LockServerView): Advice[] {
  if (servers.length === 0) {
    const { show } = serverPods(name, namespace);
    return ['Applications wait until a server runs. See why its Pods do not:', { command: show }];
  }
  if (state !== 'serving') {
    return ['Nothing, if a server has just ended: the others take over within seconds.'];
  }
  return ['To see its locks:', { command: cmd`leasehold ls --server ${name} -n ${namespace}` }];
}

function lockAdvice(view: LockView): Advice[] {
  const { namespace, lease, queue } = view;
  if (view.server !== undefined) return servedAdvice(view);
  const [unreadable] = view.unreadableHolders;
  if (unreadable !== undefined) {
    const command = cmd`leasehold release ${lease} --force --attempt ${unreadable} -n ${namespace}`;
    const holder = view.probableHolders.find(({ attempt }) => attempt === unreadable);
    if (holder?.sessionState !== 'live') {
      return [
        'Find out who wrote that annotation; nobody gets the lock until it is removed:',
        { command },
      ];
    }
    const process = printable(holder.process ?? holder.session);
    return [
      `${process} is alive, and probably holds it. Stop it first, or the lock could have two holders:`,
      stopProcessAdvice(holder, namespace),
      'When it has ended, remove the annotation. The lock is blocked until then:',
      { command },
    ];
  }
  const holder = worstHolder(view);
  if (!holder) return limitAdvice(view) ?? idleAdvice(view);
  if (holder.formatVersion > 1) {
    return view.state === 'held'
      ? []
      : ['Use the version of leasehold that wrote the entry: older versions never change it.'];
  }
  switch (view.state) {
    case 'overdue':
      return queue.some((waiter) => waiter.sessionState === 'live')
        ? ['Nothing: the first waiter takes it over, about one ttl after it began to wait.']
        : [
            'Nothing if nobody needs it: the next process that wants the lock gets it about one ttl later.',
            'To free it now, if its process is gone:',
            revokeAdvice(holder.session, namespace),
          ];
    case 'blank':
      return [
        holder.lockDelaySeconds === 0
          ? 'Nothing: the next process that reads the lock hands it over.'
          : `Nothing: a waiter passes it on ${durationText(holder.lockDelaySeconds)} after it has noticed that.`,
      ];
    case 'void':
      return ['Nothing: the next process that reads the lock hands it over.'];
    case 'missing':
      return [
        `A waiter passes it on ${durationText(holder.ttlSeconds)} after it has found the session missing. To do it now, if the process is gone:`,
        { command: cmd`leasehold release ${lease} --force -n ${namespace}` },
      ];
    default:
      return limitAdvice(view) ?? slowHolderAdvice(view);
  }
}

/**
 * Advice for a holder whose container has restarted. The holder's process has exited, but the lock stays taken until
 * the TTL expires, which may take long.
 */
function endedAdvice(
  { holders, namespace }: LockView,
  restarted: ReadonlySet<string>,
): Advice[] | undefined {
  const ended = holders.find(({ session }) => restarted.has(session));
  if (!ended) return undefined;
  return [
    `${printable(ended.process ?? ended.session)} acquired it before its container was restarted, so that process has ended. To free all its locks:`,
    revokeAdvice(ended.session, namespace, true),
  ];
}

/** Advice for a lock that has waiters but no holder. The first waiter should already have taken the lock. */
function idleAdvice({ queue, permits, namespace, pods }: LockView): Advice[] {
  const [first] = queue;
  if (pods && (!first || first.podLock)) {
    const isWaitingLong = (first?.waitedSeconds ?? 0) >= SHORT_WAIT_SECONDS;
    return isWaitingLong ? operatorAdvice('Nobody holds it, and Pods wait.', namespace) : [];
  }
  if (!first && permits === null) {
    return [
      'Nobody uses it, and its Lease should be gone. Programs whose role lacks the verb delete on leases leave it behind, and cannot take the lock again: see docs/permissions.md.',
    ];
  }
  if (!first || (first.waitedSeconds ?? 0) < SHORT_WAIT_SECONDS) return [];
  const { pod, process, session } = first;
  return [
    `Nobody holds it, and ${printable(process ?? session)} does not take it. Its log says why:`,
    ...(pod === null ? [] : [{ command: cmd`kubectl logs ${pod} -n ${namespace}` }]),
  ];
}

function operatorAdvice(symptom: string, namespace: string): Advice[] {
  return [
    `${symptom} If that lasts, check that the operator runs with Pod locks:`,
    { command: cmd`leasehold doctor -n ${namespace}` },
  ];
}

/**
 * Advice for a lock on a lock server. The server removes dead holders automatically, so the user has to act only if a
 * live holder is slow.
 */
function servedAdvice(view: LockView): Advice[] {
  return view.state === 'held' || view.state === 'free'
    ? slowHolderAdvice(view)
    : ['Nothing: the server frees it after a few seconds without a heartbeat from that process.'];
}

/** Returns the holder in the worst state, such as an overdue one. The lock is shown with this holder's state. */
function worstHolder({ holders, state }: LockView): HolderView | undefined {
  return (
    holders.find((holder) => (holder.void ? 'void' : holder.sessionState) === state) ?? holders[0]
  );
}

/** Advice for a semaphore whose first waiter requests more permits than the limit. */
function limitAdvice({ permits, queue, lease, namespace }: LockView): Advice[] | undefined {
  const [next] = queue;
  const wanted = next?.permits ?? 0;
  if (!permits || !next || wanted <= permits.limit) return undefined;
  return [
    'The next in the queue wants more permits than there are. If by mistake:',
    {
      command: cmd`leasehold resize ${lease} --permits ${String(wanted)} -n ${namespace}`,
    },
  ];
}

/** Advice for a slow holder, which keeps the lock although other processes have been waiting for a while. */
function slowHolderAdvice(view: LockView): Advice[] {
  const { holders, queue, namespace } = view;
  const [slowest] = holders.toSorted((a, b) => (b.heldSeconds ?? 0) - (a.heldSeconds ?? 0));
  const ended = holders.find(({ podLock }) => /^(Succeeded|Failed)$/.test(podLock?.status ?? ''));
  if (ended?.podLock) {
    return operatorAdvice(`${podText(ended.podLock, namespace)} has ended.`, namespace);
  }
  if (!slowest || (queue[0]?.waitedSeconds ?? 0) < SHORT_WAIT_SECONDS) return [];
  if (slowest.podLock) {
    return [
      `${podText(slowest.podLock, namespace)} holds it ${podHoldText(slowest.podLock)}. If it should have finished by now, delete it:`,
      { command: deletePodCommand(slowest.podLock) },
    ];
  }
  const { process, session, releaseRequested, silentSeconds, sessionRemainingSeconds } = slowest;
  if (silentSeconds !== null && view.server === undefined) {
    const left = durationText(sessionRemainingSeconds ?? 0);
    return [
      `${printable(process ?? session)} has not renewed for ${durationText(silentSeconds)}, and has probably ended. A waiter takes the lock in ${left}.`,
      'To free all its locks now, if its process is gone:',
      revokeAdvice(session, namespace, true),
    ];
  }
  const lock = [...lockArguments(view), '-n', namespace];
  return [
    `${printable(process ?? session)} holds it. If it should have released it by now:`,
    releaseRequested === null
      ? 'Request a release. This is safe, because the holder decides:'
      : 'A release was already requested, and is up to the holder. To request it again:',
    { command: cmd`leasehold release ${lock} --ask` },
    'Or replace its process. All its locks are free when it has ended:',
    stopProcessAdvice(slowest, namespace),
    'Or take this lock from it. If it is alive, two hold it until it notices:',
    { command: cmd`leasehold release ${lock} --force` },
  ];
}

function stopProcessAdvice(
  { process, session, pod }: Pick<EntryView, 'process' | 'session' | 'pod'>,
  namespace: string,
): Advice {
  return pod === null
    ? `end it on ${printable(process ?? session)}.`
    : { command: cmd`kubectl delete pod ${pod} -n ${namespace}` };
}

/** The command-line arguments that select this lock. */
function lockArguments({ name, lease, server }: LockView): string[] {
  return server === undefined ? [lease] : [name, '--server', server];
}

/**
 * Builds the `leasehold revoke` command for a session.
 *
 * @param isSilent - whether the session is already known to have stopped renewing
 */
function revokeAdvice(session: string, namespace: string, isSilent = false): Advice {
  const now = isSilent ? ['--now'] : [];
  return { command: cmd`leasehold revoke ${session} ${now} -n ${namespace}` };
}
