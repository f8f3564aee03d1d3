import { holderOf, runsClient } from '../../diagnosis/holder/holder.ts';
import { holderName, processName } from '../../diagnosis/holder/name.ts';
import {
  podRemoval,
  processRemoval,
  skippedDelayWarning,
  type Removal,
} from '../../diagnosis/holder/removal.ts';
import { verdictText, type HolderEvidence } from '../../diagnosis/holder/verdict.ts';
import type { Severity } from '../../diagnosis/problem.ts';
import { observeLock, observeSession } from '../../inspect/observe-lock.ts';
import { readRestarts } from '../../inspect/restarts.ts';
import { isMissing } from '../../kube/outcome.ts';
import type { Requests } from '../../kube/transport/requests.ts';
import { lockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { mayBeCopied, type PodLockView } from '../../inspect/pod-locks.ts';
import type { LockFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { LockView } from '../../inspect/views.ts';
import { listed } from '../../cli-runtime/output/text.ts';
import { deleteLockingPod, deletePod } from './actions.ts';
import type { Action, RepairPrompt, Risk } from '../shared/messages.ts';

const DEADLINE_MS = 3_000;
const MAX_NAMES = 5;

const SAFE: Risk = { tone: 'good', text: 'Two processes cannot hold the lock at once.' };
const RISKS: Readonly<Record<Severity, Risk>> = {
  bad: { tone: 'bad', text: 'Two processes might use the lock at once.' },
  warning: { tone: 'warn', text: 'The holder may not have stopped yet.' },
  info: { tone: 'quiet', text: 'The holder does not rely on the lock any more.' },
};

/**
 * Describes how a repair, such as a forced release, would affect the lock's holders. In the confirmation dialog, this
 * preview replaces the text that the CLI command would print.
 */
interface ActionPreview extends Pick<RepairPrompt, 'risk'> {
  readonly facts?: RepairPrompt['facts'];
  readonly said?: readonly string[];
  readonly first?: Action | undefined;
}

export async function previewAction(
  action: Action,
  snapshot: Snapshot,
  requests: Requests,
): Promise<ActionPreview> {
  const { repair, namespace, target } = action;
  switch (repair) {
    case 'ask': {
      const { holders = [] } = lockNamed(snapshot, namespace, target) ?? {};
      if (holders.length === 0) return { risk: SAFE };
      const processes = holders.filter((one) => runsClient(holderOf(one)));
      const names = [...new Set(processes.map(processName))];
      const said = [
        'The holder decides whether to release. A program that hangs, or ignores requests, keeps the lock.',
      ];
      return { facts: [['holder', listed(names, MAX_NAMES)]], said, risk: SAFE };
    }
    case 'resign':
      // The request is harmless, but no assurance would hold for a leader that has just frozen.
      return {};
    case 'delete-pod':
      return { risk: SAFE };
    case 'unreserve':
      return { risk: RISKS.bad };
    case 'revoke':
      return previewRevocation(action, snapshot, requests);
    case 'take': {
      const facts = snapshot.lockNamed(namespace, target);
      const { attempt = '' } = action;
      if (!facts) return { risk: RISKS.bad };
      const preview = facts.unreadableHolders.includes(attempt) ? previewUnreadable : previewTake;
      return preview(facts, attempt, snapshot, requests);
    }
    default:
      return {};
  }
}

/** Only renders the diagnosis, so that a dialog cannot contradict the page behind it. */
function present(
  { severity, warnings }: Removal,
  ...verdict: string[]
): Required<Pick<ActionPreview, 'risk' | 'said'>> {
  return { risk: RISKS[severity], said: [...verdict, ...warnings] };
}

function presentProcess(who: string, holder: HolderEvidence, now: number) {
  return present(processRemoval(holder, now), `${who} ${verdictText(holder, now)}.`);
}

async function previewRevocation(
  { namespace, target }: Action,
  snapshot: Snapshot,
  requests: Requests,
): Promise<ActionPreview> {
  const session = snapshot.sessionNamed(namespace, target);
  if (!session || !runsClient(snapshot.holderOf(session))) return { risk: RISKS.bad };
  const holder = observeSession(snapshot, session, await readRestarts(requests, [session]));
  return presentProcess('The process', holder, snapshot.at);
}

async function previewTake(
  facts: LockFacts,
  attempt: string,
  snapshot: Snapshot,
  requests: Requests,
): Promise<ActionPreview> {
  const view = snapshot.view(facts);
  const pod = view.holders.find((one) => one.attempt === attempt)?.podLock;
  if (pod) return previewTakeFromPod(pod, view, requests);
  const sessions = facts.holders
    .filter(({ id }) => id === attempt)
    .flatMap((entry) => snapshot.sessionOf(facts.namespace, entry) ?? []);
  const { holders } = observeLock(snapshot, facts, await readRestarts(requests, sessions));
  const entry = holders.find(({ id }) => id === attempt);
  if (!entry || !runsClient(entry.holder)) return { risk: RISKS.bad };
  const preview = {
    facts: [['holder', holderName(entry.holder, 'label')] as const],
    ...presentProcess('The holder', entry, snapshot.at),
  };
  if (entry.lockDelay === 0 || entry.state === 'abandoned') return preview;
  return {
    ...preview,
    risk: RISKS.bad,
    said: [...preview.said, skippedDelayWarning(entry.lockDelay)],
  };
}

async function previewUnreadable(
  facts: LockFacts,
  attempt: string,
  snapshot: Snapshot,
  requests: Requests,
): Promise<ActionPreview> {
  const { namespace } = facts;
  const probable = snapshot.view(facts).probableHolders.find((one) => one.attempt === attempt);
  const session = probable && snapshot.sessionNamed(namespace, probable.session);
  if (!session) {
    const unknown = {
      state: 'missing',
      restart: undefined,
      renewedAt: undefined,
      sessionTtl: 0,
    } as const;
    return {
      facts: [['holder', 'unknown']],
      ...presentProcess('The holder', unknown, snapshot.at),
    };
  }
  if (!runsClient(snapshot.holderOf(session))) return { risk: RISKS.bad };
  const holder = observeSession(snapshot, session, await readRestarts(requests, [session]));
  const { risk, said } = presentProcess('The holder', holder, snapshot.at);
  const preview = { facts: [['holder', `probably ${processName(probable)}`] as const], risk, said };
  if (holder.state !== 'live') return preview;
  const { pod } = session;
  const stop = `${pod ? 'Delete its Pod' : 'Stop its process'} first, and remove its entry once the process has exited.`;
  return { ...preview, said: [...said, stop], first: pod ? deletePod(namespace, pod) : undefined };
}

async function previewTakeFromPod(
  holder: PodLockView,
  lock: LockView,
  requests: Requests,
): Promise<ActionPreview> {
  const path = `/api/v1/namespaces/${holder.namespace}/pods/${holder.name}`;
  const read = await requests.request({ method: 'GET', path, deadline: DEADLINE_MS });
  const pod = read.kind === 'done' ? lockingPod(read.body) : undefined;
  const removal = podRemoval(
    { ...holder, mayBeCopied: mayBeCopied(holder, lock) },
    isMissing(read) ? 'missing' : pod,
    lock.namespace,
  );
  return {
    facts: [['holder', podText(holder, lock.namespace)]],
    ...present(removal),
    first: removal.isDeletionSafer && deleteLockingPod(holder, lock),
  };
}

export function lockNamed(
  snapshot: Snapshot,
  namespace: string,
  name: string,
): LockView | undefined {
  const facts = snapshot.lockNamed(namespace, name);
  return facts && snapshot.view(facts);
}
