import { randomUUID } from 'node:crypto';
import { LOCK_GATE, LOCK_LABEL } from '../../../../src/protocol/pod-lock/request.ts';
import type { ClusterAccess } from '../../../../harness/cluster/access.ts';
import { eventually } from '../../../../harness/process/program.ts';

export type Texts = Readonly<Record<string, string>>;

export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly labels?: Texts;
    readonly annotations?: Texts;
  };
  readonly spec: { readonly schedulingGates?: readonly { readonly name: string }[] };
}

export interface PodOptions {
  /** Default: the label of the lock `database`. */
  readonly labels?: Texts;
  readonly annotations?: Texts;
  /** Default: the gate of leasehold. */
  readonly gates?: readonly string[];
  readonly metadata?: object;
  readonly spec?: object;
}

/** A Pod that has nothing to do with Pod locks. */
export const PLAIN: PodOptions = { labels: {}, gates: [] };
export const OTHER_GATE = 'example.com/quota';
export const CONTAINER = { name: 'main', image: 'example.invalid/none' };

export function podsPath(namespace: string, name = ''): string {
  return `/api/v1/namespaces/${namespace}/pods${name === '' ? '' : `/${name}`}`;
}

export function newPod(options: PodOptions = {}): object {
  const { labels = { [LOCK_LABEL]: 'database' }, annotations, gates = [LOCK_GATE] } = options;
  const schedulingGates = gates.map((name) => ({ name }));
  return {
    metadata: { name: `pod-${randomUUID()}`, labels, annotations, ...options.metadata },
    spec: { containers: [CONTAINER], schedulingGates, ...options.spec },
  };
}

export function gatesOf({ spec }: Pod): string[] {
  return (spec.schedulingGates ?? []).map(({ name }) => name);
}

/** Creates a namespace with the ServiceAccount `default`, which no controller creates here. */
export async function namespaceForPods(cluster: ClusterAccess): Promise<string> {
  const namespace = await cluster.createNamespace();
  const path = `/api/v1/namespaces/${namespace}/serviceaccounts`;
  await cluster.expect('POST', path, { metadata: { name: 'default' } });
  return namespace;
}

/**
 * Sends a request as a dry run. Returns the message of the admission policy that rejects it, or undefined if the API
 * server accepts it.
 *
 * @throws Error if the request fails for another reason
 */
export async function rejection(
  cluster: ClusterAccess,
  method: 'POST' | 'PATCH',
  path: string,
  sent: object,
  token = cluster.adminToken,
): Promise<string | undefined> {
  const { status, body } = await cluster.request<{ message?: string }>(
    method,
    `${path}?dryRun=All`,
    sent,
    { token },
  );
  if (status < 300) return undefined;
  const [, message] =
    /ValidatingAdmissionPolicy .*? denied request: ([^]*)/.exec(body.message ?? '') ?? [];
  if (message === undefined) throw new Error(`${status} ${body.message ?? ''}`);
  return message;
}

/** Waits until a request is rejected. A new policy takes effect shortly after it is created. */
export async function untilRejected(...request: Parameters<typeof rejection>): Promise<void> {
  await eventually('the policy', async () => (await rejection(...request)) !== undefined);
}

/** What happens to a new Pod that has the label, but no gate in its manifest. */
export async function fateOfLabelledPod(
  cluster: Pick<ClusterAccess, 'request'>,
  namespace: string,
): Promise<'runs' | 'gated' | 'rejected'> {
  const path = `${podsPath(namespace)}?dryRun=All`;
  const { status, body } = await cluster.request<Pod & { message?: string }>(
    'POST',
    path,
    newPod({ gates: [] }),
  );
  if (status < 300) return gatesOf(body).includes(LOCK_GATE) ? 'gated' : 'runs';
  if (body.message?.includes('no scheduling gate')) return 'rejected';
  throw new Error(`${status} ${body.message ?? ''}`);
}
