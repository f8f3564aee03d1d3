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
import { eventsOf, podsNow, restartedOf } from '../../inspect/surroundings.ts';
import type { View } from '../../inspect/views.ts';
import { collectionPath } from '../../kube/lease/lease-list.ts';
import { blockers } from '../../admin/doctor/check-stuck.ts';
import {
  keyOf,
  momentOf,
  type Damage,
  type ServicePods,
  type SubjectId,
  type Surroundings,
} from '../shared/messages.ts';

/** The timeout of each request for Pods, Deployments and field managers. Data that cannot be read is omitted. */

const DEADLINE_MS = 3_000;
const MOST_SERVICES = 20;
const MOST_PODS = 20;
const MOST_PODS_OF_SERVICE = 100;

/** Information that complements the Leases, mostly from Pods. */
export interface Known {
  /** Sessions whose container has restarted, which proves that their process has exited. */
  readonly restarted: ReadonlySet<string>;
  /** Unreadable holder entries, by lock key. */
  readonly damage: ReadonlyMap<string, readonly Damage[]>;
  /** The Pods of each lock server, by server key. */
  readonly pods: ReadonlyMap<string, ServicePods>;
}

export const NOTHING_KNOWN: Known = {
  restarted: new Set(),
  damage: new Map(),
  pods: new Map(),
};

/** Finds out which holders and servers have exited, and who wrote unreadable lock entries. Never rejects. */
export async function lookAround(transport: Transport, snapshot: Snapshot): Promise<Known> {
  const [pods, restarted] = await Promise.all([
    servicePods(transport, snapshot),
    restartedOf(transport, blockers(snapshot).slice(0, MOST_PODS)),
  ]);
  const damaged = snapshot.facts
    .filter((one) => one.kind === 'lock')
    .filter(({ unreadableHolders }) => unreadableHolders.length > 0)
    .slice(0, MOST_PODS);
  const damage = new Map<string, readonly Damage[]>();
  for (const { kind, namespace, lease } of damaged) {
    const subject = { kind, namespace, lease };
    damage.set(keyOf(subject), await damageOf(transport, subject));
  }
  return { pods, restarted, damage };
}

/** Reads the Events, nodes and unreadable entries that the page of one subject shows in addition to its Lease. */
export async function surroundingsOf(
  transport: Transport,
  subject: SubjectId,
  view: View | undefined,
): Promise<Surroundings> {
  const { namespace, lease } = subject;
  const isDamaged = view?.kind === 'Lock' && view.unreadableHolders.length > 0;
  const [events, pods, damage] = await Promise.all([
    eventsOf(transport, namespace, lease),
    podsNow(transport, namespace, view ? podsOf(view).slice(0, MOST_PODS) : []),
    isDamaged ? damageOf(transport, subject) : [],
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

/** Returns the unreadable holder entries and their last writers. Empty if the request for the Lease fails. */
async function damageOf(
  transport: Transport,
  { namespace, lease }: Pick<SubjectId, 'namespace' | 'lease'>,
): Promise<Damage[]> {
  const path = `${collectionPath(namespace)}/${lease}`;
  const read = await transport.request<Lease>({ method: 'GET', path, deadline: DEADLINE_MS });
  return read.kind === 'done' ? damageIn(read.body) : [];
}

export function damageIn(lease: Lease): Damage[] {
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
      at: momentOf(writer?.time),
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
 * Reads the Pods of each lock server, by server key. Sends two GETs per server; needs `list` on deployments and pods.
 */
async function servicePods(
  transport: Transport,
  snapshot: Snapshot,
): Promise<ReadonlyMap<string, ServicePods>> {
  const services = snapshot.facts.filter(({ kind }) => kind === 'server').slice(0, MOST_SERVICES);
  const all = await Promise.all(
    services.map(async ({ namespace, name, lease }): Promise<[string, ServicePods]> => {
      const read = async <One>(folder: string): Promise<readonly One[]> => {
        const outcome = await transport.request<{ readonly items?: readonly One[] }>({
          method: 'GET',
          path: `${folder}/namespaces/${namespace}/${folder === '/api/v1' ? 'pods' : 'deployments'}`,
          query: {
            labelSelector: `leasehold.dev/server=${name}`,
            limit: String(MOST_PODS_OF_SERVICE),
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
  const ends = pods.flatMap(endOf).sort((a, b) => (b.at ?? 0) - (a.at ?? 0));
  return {
    expected: wanted.length === 0 ? null : wanted.reduce((sum, one) => sum + one, 0),
    ended: ends[0] ?? null,
    stuck: pods.flatMap((pod) => stuck(pod) ?? [])[0] ?? null,
  };
}

type Told = NonNullable<ServicePods['ended']>;

/** Returns when and why the Pod's containers terminated, or the Pod was evicted. */
function endOf({ metadata, status }: Pod): Told[] {
  const { reason, message, containerStatuses = [] } = status ?? {};
  const ends = containerStatuses.flatMap(({ state, lastState }) =>
    [state?.terminated, lastState?.terminated].flatMap((one) => one ?? []),
  );
  const pod = metadata.name;
  const told = ends.map(({ reason: why = 'ended', exitCode, finishedAt }): Told => {
    return { pod, why: `${why}, exit code ${String(exitCode)}`, at: momentOf(finishedAt) };
  });
  if (reason === undefined) return told;
  const at = told.reduce((latest, one) => Math.max(latest, one.at ?? 0), 0);
  return [{ pod, why: [reason, message].filter(Boolean).join(': '), at: at || null }];
}

function stuck({ metadata, status }: Pod): Pick<Told, 'pod' | 'why'> | undefined {
  const { conditions = [], containerStatuses = [] } = status ?? {};
  const placing = conditions.find(({ type }) => type === 'PodScheduled');
  const waiting = containerStatuses.flatMap(({ state }) => state?.waiting?.reason ?? []);
  const why = placing?.status === 'False' ? placing.message : waiting[0];
  // Every new Pod is briefly in `ContainerCreating`.
  if (why === undefined || why === 'ContainerCreating') return undefined;
  return { pod: metadata.name, why: why.replace(/\.$/, '') };
}
