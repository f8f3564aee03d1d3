import type { Lease } from '../../../src/protocol/lease.ts';
import { until } from '../../../harness/cluster/helpers.ts';
import { now } from './attacks.ts';
import type { LeaseResponse, Pod } from '../../../harness/cluster/guarded.ts';
import { NEVER_EXPIRES, create, uniqueName, heldSpec, session } from './leases.ts';

/**
 * Helpers for locks with several holders and waiters. Each holder and waiter has a real session that the guard can
 * check.
 */

/**
 * One pod's attempt to acquire a lock. Contains the pod's session Lease, and the annotation value that represents the
 * attempt in the lock.
 */
export interface Attempt {
  readonly pod: Pod;
  readonly id: string;
  readonly session: Lease;
  readonly text: string;
}

/** @param mode - the mode and its extra fields, such as `permit weight=2 of=3` */
export async function attempt(
  pod: Pod,
  mode: string,
  seen: number | bigint = 1,
  ttl = 120,
): Promise<Attempt> {
  const own = await session(pod, { spec: { leaseDurationSeconds: ttl } });
  const { name, uid = '' } = own.metadata;
  return {
    pod,
    id: `${name}-1`,
    session: own,
    text: `v=1 session=${name} uid=${uid} ttl=${ttl} mode=${mode} principal=${pod.principal} seen=${seen} since=x`,
  };
}

/**
 * Creates one acquisition attempt for each pair of a pod and a lock mode. The attempts are queued in the order of the
 * arguments.
 */
export async function attempts<const Who extends readonly (readonly [Pod, string])[]>(
  ...who: Who
): Promise<{ [Index in keyof Who]: Attempt }> {
  const all = who.map(([pod, mode], index) => attempt(pod, mode, index + 1));
  return (await Promise.all(all)) as { [Index in keyof Who]: Attempt };
}

/**
 * Returns the annotation value that makes this attempt a holder of the lock. The fencing token in the value is derived
 * from the resourceVersion of `locked`.
 */
export function holding({ text }: Attempt, locked: Lease): string {
  const fence = String(BigInt(locked.metadata.resourceVersion ?? 0) + 1n);
  return `${text.replace(/ seen=[0-9]+/, '')} fence=${fence}`;
}

/** Annotations to write. A value of null removes the annotation. */
export type Entries = Readonly<Record<string, unknown>>;

export const holderKey = ({ id }: Attempt): string => `holder.leasehold.dev/${id}`;
export const queueKey = ({ id }: Attempt): string => `queue.leasehold.dev/${id}`;

/** The annotation changes that grant the lock to these attempts and remove them from the queue. */
export function grantTo(locked: Lease, ...attempts: readonly Attempt[]): Record<string, unknown> {
  const { annotations: before = {} } = locked.metadata;
  const entries = attempts.flatMap((one) => [
    [holderKey(one), holding(one, locked)],
    ...(queueKey(one) in before ? [[queueKey(one), null]] : []),
  ]);
  return Object.fromEntries(entries) as Record<string, unknown>;
}

/**
 * Changes the annotations of a lock in the same way as a client that grants the lock. The write is a PUT that is
 * conditional on the resourceVersion of `locked`.
 */
export async function put(
  pod: Pod,
  locked: Lease,
  annotations: Entries,
  spec: object = {},
  query = '',
): Promise<LeaseResponse> {
  const merged: Record<string, unknown> = { ...locked.metadata.annotations, ...annotations };
  const kept = Object.entries(merged).filter(([, value]) => value !== null);
  return pod.send('PUT', locked.metadata.name + query, {
    ...locked,
    metadata: { ...locked.metadata, annotations: Object.fromEntries(kept) },
    spec: { ...locked.spec, renewTime: now(), ...spec },
  });
}

/** Creates a lock with the given holders and waiters. The first holder creates the Lease. */
export async function createLockWith(
  [first, ...others]: readonly [Attempt, ...Attempt[]],
  waiting: readonly Attempt[] = [],
): Promise<Lease> {
  let locked = await create(first.pod, {
    metadata: {
      name: uniqueName('lock'),
      labels: { 'leasehold.dev/role': 'lock' },
      annotations: { [holderKey(first)]: first.text.replace(/ seen=[0-9]+/, '') },
    },
    spec: heldSpec(first.session.metadata.name, NEVER_EXPIRES),
  });
  for (const other of others) {
    locked = accepted(await put(other.pod, locked, grantTo(locked, other)));
  }
  for (const waiter of waiting) {
    const annotations = { [queueKey(waiter)]: waiter.text };
    locked = accepted(await patch(waiter.pod, locked, annotations));
  }
  return locked;
}

export function patch(pod: Pod, { metadata }: Lease, annotations: object): Promise<LeaseResponse> {
  return pod.merge(metadata.name, { metadata: { uid: metadata.uid, annotations } });
}

/** Returns the response body, or throws if the request was rejected. */
export function accepted(answer: LeaseResponse): Lease {
  if (answer.status !== 200) throw new Error(answer.body.message);
  return answer.body;
}

/**
 * Waits until the API server's cache has seen a session. Repeats the write as a dry run until the guard responds that
 * the session has not ended.
 */
export async function untilSessionChecked(pod: Pod, locked: Lease, change: Entries): Promise<void> {
  await until(
    () => put(pod, locked, change, {}, '?dryRun=All'),
    ({ body }) => body.message?.includes('has not ended') ?? false,
  );
}

/** Ends the session by clearing its `holderIdentity`. A closing client and a revocation make the same change. */
export async function end({ pod, session }: Attempt): Promise<void> {
  accepted(await pod.merge(session.metadata.name, { spec: { holderIdentity: '' } }));
}
