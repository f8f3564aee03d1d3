import type {
  V1ContainerStatus,
  V1DeploymentSpec,
  V1ObjectMeta,
  V1PodStatus,
} from '@kubernetes/client-node';
import type { Wire } from '../../protocol/wire.ts';
import type { Transport } from '../../kube/transport/transport.ts';
import type { Lease } from '../../protocol/lease.ts';
import { HOLDER_PREFIX, parseRecord } from '../../protocol/record.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { eventsOf, readPods, restartedSessions } from '../../inspect/surroundings.ts';
import type { View } from '../../inspect/views.ts';
import { collectionPath } from '../../kube/lease/lease-list.ts';
import { blockingSessions } from '../../inspect/observe-lock.ts';
import {
  keyOf,
  parseTimestamp,
  type UnreadableEntry,
  type ServicePods,
  type SubjectId,
  type SubjectDetails,
} from '../shared/messages.ts';

/**
 * The timeout of each request for additional data, such as Pods and Deployments. The dashboard omits data that it
 * cannot read.
 */

const DEADLINE_MS = 3_000;
const MAX_SERVICES = 20;
const MAX_PODS = 20;
const MAX_PODS_PER_SERVICE = 100;

/** Information that complements the Leases, mostly from Pods. */
export interface PodContext {
  /** Sessions whose container has restarted, which proves that their process has exited. */
  readonly restarted: ReadonlySet<string>;
  /** For each lock, the holder annotations that cannot be parsed. */
  readonly damage: ReadonlyMap<string, readonly UnreadableEntry[]>;
  /** The Pod status of each lock server. */
  readonly pods: ReadonlyMap<string, ServicePods>;
}

export const EMPTY_POD_CONTEXT: PodContext = {
  restarted: new Set(),
  damage: new Map(),
  pods: new Map(),
};

/** Finds out which holders and servers have exited, and who wrote unreadable lock entries. Never rejects. */
export async function readPodContext(
  transport: Transport,
  snapshot: Snapshot,
): Promise<PodContext> {
  const [pods, restarted] = await Promise.all([
    servicePods(transport, snapshot),
    restartedSessions(transport, blockingSessions(snapshot).slice(0, MAX_PODS)),
  ]);
  const damaged = snapshot.facts
    .filter((one) => one.kind === 'lock')
    .filter(({ unreadableHolders }) => unreadableHolders.length > 0)
    .slice(0, MAX_PODS);
  const damage = new Map<string, readonly UnreadableEntry[]>();
  for (const { kind, namespace, lease } of damaged) {
    const subject = { kind, namespace, lease };
    damage.set(keyOf(subject), await readUnreadableEntries(transport, subject));
  }
  return { pods, restarted, damage };
}

/**
 * Reads the additional data for an object's detail page: its Events, the nodes of its Pods, and annotations that cannot
 * be parsed.
 */
export async function readSubjectDetails(
  transport: Transport,
  subject: SubjectId,
  view: View | undefined,
): Promise<SubjectDetails> {
  const { namespace, lease } = subject;
  const isDamaged = view?.kind === 'Lock' && view.unreadableHolders.length > 0;
  const [events, pods, damage] = await Promise.all([
    eventsOf(transport, namespace, lease),
    readPods(transport, namespace, view ? podsOf(view).slice(0, MAX_PODS) : []),
    isDamaged ? readUnreadableEntries(transport, subject) : [],
  ]);
  const nodes = [...pods].flatMap(([pod, { node }]) => (node ? [[pod, node]] : []));
  return {
    events: events ?? null,
    nodes: Object.fromEntries(nodes) as Record<string, string>,
    damage,
  };
}

function podsOf(view: View): string[] {
  const parties = partiesOf(view);
  return [...new Set(parties.flatMap(({ pod }) => pod ?? []))];
}

function partiesOf(view: View): readonly { readonly pod: string | null }[] {
  switch (view.kind) {
    case 'Lock':
      return [...view.holders, ...view.probableHolders];
    case 'Session':
      return [view];
    case 'Election':
      return view.candidates;
    case 'LockServer':
      return view.servers;
    default:
      return [];
  }
}

/**
 * Returns the holder annotations that cannot be parsed, and the field manager that wrote each annotation. Returns an
 * empty array if the Lease cannot be read.
 */
async function readUnreadableEntries(
  transport: Transport,
  { namespace, lease }: Pick<SubjectId, 'namespace' | 'lease'>,
): Promise<UnreadableEntry[]> {
  const path = `${collectionPath(namespace)}/${lease}`;
  const read = await transport.request<Lease>({ method: 'GET', path, deadline: DEADLINE_MS });
  return read.kind === 'done' ? unreadableEntriesIn(read.body) : [];
}

export function unreadableEntriesIn(lease: Lease): UnreadableEntry[] {
  const { annotations = {}, managedFields = [] } = lease.metadata;
  return parseRecord(lease).unreadableHolders.map((attempt) => {
    const key = HOLDER_PREFIX + attempt;
    const writer = managedFields.find(({ fieldsV1 }) =>
      JSON.stringify(fieldsV1).includes(`"f:${key}"`),
    );
    return {
      attempt,
      text: annotations[key] ?? '',
      by: writer?.manager ?? null,
      at: parseTimestamp(writer?.time),
    };
  });
}

export interface Pod {
  readonly metadata: Required<Pick<V1ObjectMeta, 'name'>>;
  readonly status?: Wire<Pick<V1PodStatus, 'reason' | 'message' | 'conditions'>> & {
    readonly containerStatuses?: Wire<Pick<V1ContainerStatus, 'state' | 'lastState'>[]>;
  };
}

interface Deployment {
  readonly spec?: Pick<V1DeploymentSpec, 'replicas'>;
}

/**
 * Reads the Deployments and Pods of each lock server. Sends two GETs per lock server, and needs `list` on both
 * resources.
 */
async function servicePods(
  transport: Transport,
  snapshot: Snapshot,
): Promise<ReadonlyMap<string, ServicePods>> {
  const services = snapshot.facts.filter(({ kind }) => kind === 'server').slice(0, MAX_SERVICES);
  const all = await Promise.all(
    services.map(async ({ namespace, name, lease }): Promise<[string, ServicePods]> => {
      const read = async <One>(apiPrefix: string): Promise<readonly One[]> => {
        const outcome = await transport.request<{ readonly items?: readonly One[] }>({
          method: 'GET',
          path: `${apiPrefix}/namespaces/${namespace}/${apiPrefix === '/api/v1' ? 'pods' : 'deployments'}`,
          query: {
            labelSelector: `leasehold.dev/server=${name}`,
            limit: String(MAX_PODS_PER_SERVICE),
          },
          deadline: DEADLINE_MS,
        });
        return outcome.kind === 'done' ? (outcome.body.items ?? []) : [];
      };
      const [deployments, pods] = await Promise.all([
        read<Deployment>('/apis/apps/v1'),
        read<Pod>('/api/v1'),
      ]);
      return [keyOf({ kind: 'server', namespace, lease }), podsIn(deployments, pods)];
    }),
  );
  return new Map(all);
}

export function podsIn(deployments: readonly Deployment[], pods: readonly Pod[]): ServicePods {
  const wanted = deployments.map(({ spec }) => spec?.replicas ?? 1);
  const ends = pods.flatMap(terminationsOf).sort((a, b) => (b.at ?? 0) - (a.at ?? 0));
  return {
    expected: wanted.length === 0 ? null : wanted.reduce((sum, one) => sum + one, 0),
    ended: ends[0] ?? null,
    stuck: pods.flatMap((pod) => stuck(pod) ?? [])[0] ?? null,
  };
}

type Termination = NonNullable<ServicePods['ended']>;

/** Returns when and why the Pod's containers terminated, or the Pod was evicted. */
function terminationsOf({ metadata, status }: Pod): Termination[] {
  const { reason, message, containerStatuses = [] } = status ?? {};
  const ends = containerStatuses.flatMap(({ state, lastState }) =>
    [state?.terminated, lastState?.terminated].flatMap((one) => one ?? []),
  );
  const pod = metadata.name;
  const terminations = ends.map(({ reason = 'ended', exitCode, finishedAt }): Termination => {
    return { pod, why: `${reason}, exit code ${String(exitCode)}`, at: parseTimestamp(finishedAt) };
  });
  if (reason === undefined) return terminations;
  const at = terminations.reduce((latest, one) => Math.max(latest, one.at ?? 0), 0);
  return [{ pod, why: [reason, message].filter(Boolean).join(': '), at: at || null }];
}

function stuck({ metadata, status }: Pod): Pick<Termination, 'pod' | 'why'> | undefined {
  const { conditions = [], containerStatuses = [] } = status ?? {};
  const scheduled = conditions.find(({ type }) => type === 'PodScheduled');
  const waiting = containerStatuses.flatMap(({ state }) => state?.waiting?.reason ?? []);
  const reason = scheduled?.status === 'False' ? scheduled.message : waiting[0];
  // `ContainerCreating` is not a problem: every new Pod is briefly in that state.
  if (reason === undefined || reason === 'ContainerCreating') return undefined;
  return { pod: metadata.name, why: reason.replace(/\.$/, '') };
}
