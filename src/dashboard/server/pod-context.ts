import { podsIn, type Deployment, type Pod } from '../../diagnosis/server-pods.ts';
import type { ElectionPods } from '../../inspect/election-pods.ts';
import { readRestarts, type Restarts } from '../../inspect/restarts.ts';
import type { Transport } from '../../kube/transport/transport.ts';
import type { Lease } from '../../protocol/lease.ts';
import { HOLDER_PREFIX, parseRecord } from '../../protocol/record.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { eventsOf, readPods } from '../../inspect/surroundings.ts';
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
  readonly restarts: Restarts;
  /** These come from an `ElectionPodCache`, because they are too expensive to read each time. */
  readonly electionPods?: ElectionPods;
  /** For each lock, the holder annotations that cannot be parsed. */
  readonly damage: ReadonlyMap<string, readonly UnreadableEntry[]>;
  /** The Pod status of each lock server. */
  readonly pods: ReadonlyMap<string, ServicePods>;
}

export const EMPTY_POD_CONTEXT: PodContext = {
  restarts: new Map(),
  damage: new Map(),
  pods: new Map(),
};

/**
 * Finds out which holders and servers have exited, and who wrote unreadable lock entries. Never rejects.
 *
 * @param viewed - the keys of the open pages. Their holders are checked even if nobody waits.
 */
export async function readPodContext(
  transport: Transport,
  snapshot: Snapshot,
  viewed: ReadonlySet<string>,
): Promise<PodContext> {
  const shown = snapshot.facts
    .filter((one) => one.kind === 'lock')
    .filter((lock) => viewed.has(keyOf(lock)))
    .flatMap(({ namespace, holders }) =>
      holders.flatMap((one) => snapshot.sessionOf(namespace, one) ?? []),
    );
  const sessions = [
    ...new Set([...blockingSessions(snapshot).slice(0, MAX_PODS), ...shown.slice(0, MAX_PODS)]),
  ];
  const [pods, restarts] = await Promise.all([
    servicePods(transport, snapshot),
    readRestarts(transport, sessions),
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
  return { pods, restarts, damage };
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
  const [eventList, pods, damage] = await Promise.all([
    eventsOf(transport, namespace, lease),
    readPods(transport, namespace, view ? podsOf(view).slice(0, MAX_PODS) : []),
    isDamaged ? readUnreadableEntries(transport, subject) : [],
  ]);
  const nodes = [...pods].flatMap(([pod, { node }]) => (node ? [[pod, node]] : []));
  return {
    ...eventList,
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
