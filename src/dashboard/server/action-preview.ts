import { holderOf, runsClient, type ProcessHolder } from '../../diagnosis/holder/holder.ts';
import { processName } from '../../diagnosis/holder/name.ts';
import { readRestarts } from '../../inspect/restarts.ts';
import { isMissing } from '../../kube/outcome.ts';
import type { Transport } from '../../kube/transport/transport.ts';
import { lockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { mayBeCopied, type PodLockView } from '../../inspect/pod-locks.ts';
import type { SessionFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { LockView } from '../../inspect/views.ts';
import { durationText, listed } from '../../cli-runtime/output/text.ts';
import { deleteLockingPod, deletePod } from './actions.ts';
import type { Action, RepairPrompt, Risk } from '../shared/messages.ts';

const DEADLINE_MS = 3_000;
const MAX_NAMES = 5;

const SAFE: Risk = { tone: 'good', text: 'Two processes cannot hold the lock at once.' };
const UNSAFE: Risk = { tone: 'bad', text: 'Two processes might use the lock at once.' };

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
  transport: Transport,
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
    case 'delete-pod':
      return { risk: SAFE };
    case 'revoke': {
      const session = snapshot.sessionNamed(namespace, target);
      const why = session && (await whyProbablyDead(session, snapshot, transport));
      return { risk: why === undefined ? UNSAFE : { tone: 'quiet', text: why } };
    }
    case 'take':
      return previewForcedRelease(action, snapshot, transport);
    default:
      return {};
  }
}

async function previewForcedRelease(
  { namespace, target, attempt }: Action,
  snapshot: Snapshot,
  transport: Transport,
): Promise<ActionPreview> {
  const view = lockNamed(snapshot, namespace, target);
  if (!view || attempt === undefined) return { risk: UNSAFE };
  const isReadable = !view.unreadableHolders.includes(attempt);
  const shown = [...view.holders, ...view.probableHolders].find((one) => one.attempt === attempt);
  if (!shown && isReadable) return { risk: UNSAFE };
  const holder = shown && holderOf<PodLockView>(shown);
  switch (holder?.kind) {
    case undefined:
    case 'process':
      return previewTakeFromProcess(holder, { namespace, isReadable }, snapshot, transport);
    case 'pod':
      return previewTakeFromPod(holder.pod, view, transport);
    case 'reservation':
      return { risk: UNSAFE };
  }
}

/** @param holder - undefined if the entry is unreadable, and matches no session */
async function previewTakeFromProcess(
  holder: ProcessHolder | undefined,
  { namespace, isReadable }: { readonly namespace: string; readonly isReadable: boolean },
  snapshot: Snapshot,
  transport: Transport,
): Promise<ActionPreview> {
  const session = holder && snapshot.sessionNamed(namespace, holder.session);
  const why = await whyProbablyDead(session, snapshot, transport);
  const { renewed = null } = session ? snapshot.view(session) : {};
  return {
    facts: [
      ['holder', holder ? `${isReadable ? '' : 'probably '}${processName(holder)}` : 'unknown'],
      ...(renewed === null ? [] : [['renewed', renewed] as const]),
    ],
    said: why === undefined ? warnings(holder, session, isReadable) : [],
    risk: why === undefined ? UNSAFE : { tone: 'quiet', text: why },
    first:
      why === undefined && !isReadable && holder?.pod
        ? deletePod(namespace, holder.pod)
        : undefined,
  };
}

/** A Pod that holds a lock by its label runs no code of leasehold, so the Pod never notices a forced release. */
async function previewTakeFromPod(
  holder: PodLockView,
  lock: LockView,
  transport: Transport,
): Promise<ActionPreview> {
  const name = podText(holder, lock.namespace);
  const path = `/api/v1/namespaces/${holder.namespace}/pods/${holder.name}`;
  const read = await transport.request({ method: 'GET', path, deadline: DEADLINE_MS });
  const pod = read.kind === 'done' ? lockingPod(read.body) : undefined;
  const facts = [['holder', name] as const];
  if (holder.job !== undefined && !mayBeCopied(holder, lock)) {
    const said = [
      `Job ${holder.job} holds the lock across its Pods. The next holder may find its work unfinished, or run concurrently with ${name}.`,
      'Delete the Job instead, with --cascade=foreground --wait=false: the operator releases the lock when its Pods have ended.',
    ];
    return { facts, said, risk: UNSAFE };
  }
  if (isMissing(read) || (pod && pod.uid !== holder.uid)) {
    const text = `${name} is gone. If it was deleted by force, its containers may still run.`;
    return { facts, said: [], risk: { tone: 'quiet', text } };
  }
  if (pod?.end === 'proven') {
    return { facts, said: [], risk: { tone: 'quiet', text: `${name} has ended.` } };
  }
  if (pod ? pod.lockNamespace !== lock.namespace : mayBeCopied(holder, lock)) {
    const said = [
      `${name} ${pod ? 'uses' : 'might use'} a different lock, whose Lease is in another namespace. If this Lease was restored from a backup, it lists the Pod as a holder by mistake, and that entry is safe to remove.`,
      'If the Pod does hold this lock, it keeps running concurrently with the next holder.',
    ];
    return { facts, said, risk: UNSAFE };
  }
  const token = 'Only the fencing token then protects your data.';
  if (pod?.deletionDeadline !== undefined) {
    const said = [
      `${name} is terminating, but may keep running concurrently with the next holder. ${token}`,
      `Make sure first that the Pod has stopped, or that node ${pod.node} is shut down.`,
    ];
    return { facts, said, risk: UNSAFE };
  }
  const effect = pod?.phase === 'Pending' ? 'may still start' : 'will keep running';
  const said = [
    `${name} ${effect} concurrently with the next holder, and will not notice that it has lost the lock. ${token}`,
    'Delete the Pod instead: the operator releases the lock when the Pod has ended.',
  ];
  return { facts, said, risk: UNSAFE, first: deleteLockingPod(holder, lock) };
}

function warnings(
  holder: ProcessHolder | undefined,
  session: SessionFacts | undefined,
  isReadable: boolean,
): string[] {
  const soon = durationText(Math.ceil((session?.ttlSeconds ?? 0) / 3));
  const notices = `The holder is alive. It keeps working until it notices that it has lost the lock: within ${soon}, or later if it cannot reach the API server.`;
  if (isReadable) return [notices, 'Until then, only the fencing token protects your data.'];
  const what = holder?.pod ? 'Delete its Pod' : 'Stop its process';
  return [
    `The holder is alive. ${what} first, and remove its entry from the Lease once the process has exited.`,
  ];
}

export function lockNamed(
  snapshot: Snapshot,
  namespace: string,
  name: string,
): LockView | undefined {
  const facts = snapshot.lockNamed(namespace, name);
  return facts && snapshot.view(facts);
}

/** Explains why the session's process has probably exited. Undefined if it is alive. */
async function whyProbablyDead(
  session: SessionFacts | undefined,
  snapshot: Snapshot,
  transport: Transport,
): Promise<string | undefined> {
  if (!session)
    return 'The holder counts as dead, because its heartbeat Lease is gone. If its process is in fact still running, it might work concurrently with the next holder until its TTL expires (15s by default).';
  const { state, renewedAgoSeconds } = snapshot.view(session);
  if (state === 'blank') {
    return 'The holder was already declared dead: its heartbeat Lease was revoked. If its process is in fact still running, it might work concurrently with the next holder until its TTL expires (15s by default).';
  }
  if (state === 'overdue') {
    const ago = renewedAgoSeconds === null ? '' : ` ${durationText(renewedAgoSeconds)} ago`;
    return `The holder stopped renewing${ago}. If it was only frozen, it might still write to your data when it resumes.`;
  }
  const { namespace, pod } = session;
  if (pod === undefined) return undefined;
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}`;
  const read = await transport.request({ method: 'GET', path, deadline: DEADLINE_MS });
  if (isMissing(read)) return `Pod ${pod} is gone.`;
  const restart = (await readRestarts(transport, [session])).get(session.lease);
  if (!restart) return undefined;
  return `The process has ${restart === 'proven' ? '' : 'probably '}exited: the container in Pod ${pod} was restarted.`;
}
