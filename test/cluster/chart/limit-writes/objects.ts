import { withLeaderPod } from '../../../../src/protocol/leader-pod.ts';
import { createdSpec, released } from '../../../../src/protocol/election-lease.ts';
import { microTime, type Lease } from '../../../../src/protocol/lease.ts';
import type { ClusterAccess } from '../../../../harness/cluster/access.ts';
import type { Method } from '../../../../harness/cluster/client.ts';

const RECLAIM = 'leasehold.dev/reclaim';
export const ENABLED = { [RECLAIM]: 'enabled' };
export const DISABLED = { [RECLAIM]: 'disabled' };

export type Labels = Readonly<Record<string, string>>;

interface ElectionOptions {
  readonly labels?: Labels | undefined;
  readonly holder?: string;
  readonly seconds?: number;
  /** The uid of the Pod that a leader of leasehold names. Other libraries name none. */
  readonly podUid?: string | undefined;
}

/** The Lease of an election that has a leader. */
export function election(name: string, options: ElectionOptions = {}): Lease {
  const { labels = {}, holder = 'leader', seconds = 600, podUid } = options;
  const lease = { metadata: { name, labels }, spec: createdSpec(holder, seconds, now()) };
  return withLeaderPod(lease, podUid ? { uid: podUid, container: 'main' } : undefined);
}

/** A Lease like that of a node. */
export function heartbeat(name: string): Lease {
  const spec = { holderIdentity: name, leaseDurationSeconds: 40, renewTime: now() };
  return { metadata: { name }, spec };
}

/** The Lease as the operator writes it to end a term. */
export function asReleased(lease: Lease): Lease {
  return released(lease, now(), 'ended');
}

export function now(): string {
  return microTime(Date.now());
}

/**
 * Sends a request, which is a dry run if it writes, and returns who has denied it.
 *
 * @throws Error if the request fails for another reason
 */
export async function outcomeOf(
  cluster: ClusterAccess,
  token: string,
  [method, path, sent]: readonly [Method, string, (object | undefined)?],
): Promise<'allowed' | 'policy' | 'RBAC'> {
  // A DELETE with a body ignores its query.
  const body = method === 'DELETE' ? { ...sent, dryRun: ['All'] } : sent;
  const url = method === 'GET' ? path : `${path}?dryRun=All`;
  const response = await cluster.request<{ message?: string }>(method, url, body, { token });
  const { message = '' } = response.body;
  if (response.status < 300) return 'allowed';
  if (/ValidatingAdmissionPolicy '[^']*-operator/.test(message)) return 'policy';
  if (/cannot \w+ resource/.test(message)) return 'RBAC';
  throw new Error(`${method} ${path}: ${message}`);
}
