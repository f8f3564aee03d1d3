import { formatPairs, parsePairs } from '../../util/pairs.ts';
import { FORMAT_VERSION, formatEntry, positiveInteger, type Entry } from '../entry.ts';
import { sessionPrefix } from '../lease-name.ts';
import { ANY_CONTAINER, CONTAINER_ANNOTATION, ROLE_LABEL, type Lease } from '../lease.ts';
import { NEVER_EXPIRES } from '../record.ts';
import { formatOwner, parseOwner, type OwnerRef } from './job.ts';
import type { LockingPod, WaitingPod } from './locking-pod.ts';
import { formatUntil, parseUntil } from './request.ts';

/**
 * The label of a session that the operator has created for a Pod. The value is the Pod's uid. Such a session must not
 * have the label `leasehold.dev/pod-uid`. With that label, operators would revoke the session as soon as one container
 * terminates.
 */
export const LOCKING_POD_LABEL = 'leasehold.dev/locking-pod';

const MAX_SESSION_PREFIX = 63;

/**
 * The Pod that a lock entry belongs to. The entry stores a copy of the Pod's lock options, so that a later edit of the
 * Pod cannot release the lock early.
 */
export interface EntryPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** The Pod's `terminationGracePeriodSeconds`. It is needed after the Pod is deleted. */
  readonly graceSeconds: number;
  /** The namespace of the lock that the entry was written to. A stored entry may lack it, and lasts as long as its Pod. */
  readonly lockNamespace?: string;
  readonly untilReady: boolean;
  readonly untilExited: string | undefined;
  readonly atMostSeconds: number | undefined;
  /** With `scope: job`: the Job for which the Pod holds or awaits the lock. */
  readonly job?: OwnerRef;
  /** Set if the Pod did not queue, because its Job already held the lock. */
  readonly hasJoined?: true;
}

/** Entries are immutable, and the operator's diagnosis reads each one many times, every few seconds. */
const parsedPods = new WeakMap<object, EntryPod | undefined>();

/** Returns the Pod that this holder or waiter entry belongs to. Undefined if the entry belongs to a process. */
export function podOfEntry(entry: Pick<Entry, 'version' | 'text'>): EntryPod | undefined {
  if (entry.version > FORMAT_VERSION || !entry.text.includes(' pod=')) return undefined;
  if (!parsedPods.has(entry)) parsedPods.set(entry, parsePod(entry.text));
  return parsedPods.get(entry);
}

/** The number of permits that the entry's owner states. A stored entry of a Pod may have it in `permits`, beside a lower `of`. */
export function statedPermits(entry: Entry): number {
  const own = podOfEntry(entry) && / permits=(\d+)/.exec(entry.text)?.[1];
  return positiveInteger(own) ?? entry.of ?? 1;
}

/** Whether the entry holds or awaits the lock for the Job of this Pod. */
export function isOfSameJob(entry: Entry, { namespace, request, ownerJob }: WaitingPod): boolean {
  const owner = podOfEntry(entry);
  if (!owner?.job || request.scope !== 'job') return false;
  return (
    owner.job.uid === ownerJob?.uid &&
    owner.namespace === namespace &&
    owner.lockNamespace === request.namespace
  );
}

function parsePod(text: string): EntryPod | undefined {
  const fields = parsePairs(text);
  const uid = fields?.get('pod');
  const [, namespace, name] =
    /^([a-z0-9-]+)\/([a-z0-9][a-z0-9.-]*)$/.exec(fields?.get('name') ?? '') ?? [];
  if (!fields || !uid || !namespace || !name) return undefined;
  const lockNamespace = fields.get('in');
  const job = parseOwner(fields.get('job'));
  return {
    namespace,
    name,
    uid,
    graceSeconds: positiveInteger(fields.get('grace')) ?? 0,
    ...(lockNamespace !== undefined && { lockNamespace }),
    ...parseUntil(fields.get('until')),
    atMostSeconds: positiveInteger(fields.get('atmost')),
    ...(job && { job }),
    ...(fields.has('joined') && { hasJoined: true }),
  };
}

/**
 * Formats the entry of a Pod: a waiter if `seen` is set, otherwise a holder. Clients treat it like any other entry.
 *
 * @param now - a Kubernetes MicroTime
 */
export function formatPodEntry(
  { namespace, name, uid, graceSeconds, request, ownerJob }: WaitingPod,
  session: { readonly name: string; readonly uid: string },
  seen: bigint | undefined,
  now: string,
): string {
  const pairs = {
    pod: uid,
    name: `${namespace}/${name}`,
    grace: Math.min(graceSeconds, NEVER_EXPIRES),
    in: request.namespace,
    until: formatUntil(request),
    atmost: request.atMostSeconds,
    job: request.scope && ownerJob && formatOwner(ownerJob),
  };
  return formatEntry({
    session: session.name,
    sessionUid: session.uid,
    ttl: NEVER_EXPIRES,
    mode: request.mode,
    weight: request.of === undefined ? undefined : 1,
    of: request.of,
    more: formatPairs(Object.entries(pairs)),
    since: now,
    ...(seen === undefined ? {} : { seen }),
  });
}

/**
 * Builds the session Lease for a Pod. The session never expires, so the Pod keeps its lock even if the operator is
 * down. The session has no owner reference to the Pod, because the session must outlive the Pod's entry in the lock.
 *
 * @param suffix - 8 random hex digits
 */
export function newPodSession(pod: LockingPod, suffix: string, now: string): Lease {
  const prefix = sessionPrefix(pod.name.slice(0, MAX_SESSION_PREFIX));
  return {
    metadata: {
      name: `${prefix}-${suffix}`,
      namespace: pod.lockNamespace,
      labels: { [ROLE_LABEL]: 'session', [LOCKING_POD_LABEL]: pod.uid },
      annotations: { [CONTAINER_ANNOTATION]: ANY_CONTAINER },
    },
    spec: {
      holderIdentity: pod.name,
      leaseDurationSeconds: NEVER_EXPIRES,
      acquireTime: now,
      renewTime: now,
    },
  };
}

/** Whether the operator created this session for a Pod. Nobody renews such a session. */
export function isPodSession({ metadata }: Lease): boolean {
  return metadata.labels?.[LOCKING_POD_LABEL] !== undefined;
}
