import { expect } from 'vitest';
import { LEASE_API_VERSION, type Lease } from '../../../src/protocol/lease.ts';
import { now } from './attacks.ts';
import type { LeaseResponse, Pod } from '../../../harness/cluster/guarded.ts';

/** The annotation that names the authenticated identity (principal) of a Lease's holder. */

export const PRINCIPAL = 'leasehold.dev/holder-principal';
export const SESSION = { labels: { 'leasehold.dev/role': 'session' } };
export const NEVER_EXPIRES = 2_147_483_647;

let count = 0;

export function uniqueName(kind = 'lease'): string {
  count += 1;
  return `${kind}-${count}`;
}

interface Changes {
  readonly metadata?: object;
  readonly spec?: object;
}

/** Builds the Lease of an election that the pod leads. */
export function held(pod: Pod, changes: Changes = {}): object {
  return {
    metadata: {
      name: uniqueName(),
      annotations: { [PRINCIPAL]: pod.principal },
      ...changes.metadata,
    },
    spec: { ...heldSpec(pod.name), ...changes.spec },
  };
}

/** Creates a session Lease that belongs to the pod. */
export function session(pod: Pod, { metadata, spec = {} }: Changes = {}): Promise<Lease> {
  // Remove the dash from the session name. An attempt id has the form `SESSION-NUMBER`, and must contain exactly one
  // dash.
  const name = uniqueName('s').replace('-', '');
  const annotations = { [PRINCIPAL]: pod.principal };
  return create(pod, held(pod, { metadata: { name, ...SESSION, annotations, ...metadata }, spec }));
}

export function heldSpec(holderIdentity: string, leaseDurationSeconds = 120): object {
  return {
    holderIdentity,
    leaseDurationSeconds,
    acquireTime: now(),
    renewTime: now(),
    leaseTransitions: 0,
  };
}

export function lock(entries: object, changes: Changes = {}): object {
  return {
    metadata: {
      name: uniqueName(),
      labels: { 'leasehold.dev/role': 'lock' },
      annotations: entries,
      ...changes.metadata,
    },
    spec: {
      holderIdentity: 'x',
      leaseDurationSeconds: NEVER_EXPIRES,
      renewTime: now(),
      ...changes.spec,
    },
  };
}

/** Builds the annotation value that describes one holder or waiter of a lock. */
export function entry(
  pod: Pod,
  session: string,
  { uid = session, principal = pod.principal }: { uid?: string; principal?: string } = {},
): string {
  return `v=1 session=${session} uid=${uid} ttl=120 mode=exclusive principal=${principal} seen=1 since=x`;
}

/**
 * Appends a fencing token to the annotation value of a lock holder. The token is the resourceVersion of the Lease
 * `locked` plus one.
 */
export function granted(locked: Lease, text: string): string {
  return `${text} fence=${BigInt(locked.metadata.resourceVersion ?? 0) + 1n}`;
}

export async function create(pod: Pod, lease: object): Promise<Lease> {
  const answer = await pod.send('POST', '', lease);
  expect(answer.body.message).toBeUndefined();
  return answer.body;
}

export const isDone = ({ status }: LeaseResponse): boolean => status === 200;

/**
 * Returns the name of the guard rule that rejected the request. If the guard did not reject the request, returns the
 * status and message.
 */
export function rejectingRule(answer: LeaseResponse): string {
  const rule = /leasehold-guard\/([a-z]+):/.exec(answer.body.message ?? '')?.[1];
  return rule ?? `${answer.status} ${answer.body.message ?? ''}`;
}

/** A forged `managedFields` entry. */
export function forgedEntry(time: string, fieldsV1: object): object {
  return {
    manager: 'planted',
    operation: 'Update',
    apiVersion: LEASE_API_VERSION,
    time,
    fieldsType: 'FieldsV1',
    fieldsV1,
  };
}
