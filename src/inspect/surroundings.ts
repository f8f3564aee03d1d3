import type { CoreV1Event, V1Pod } from '@kubernetes/client-node';
import type { Wire } from '../protocol/wire.ts';
import { isMissing, type Outcome } from '../kube/outcome.ts';
import { errorOf } from '../kube/status-error.ts';
import { isPermanentDenial } from '../kube/transport/denials.ts';
import type { Requests } from '../kube/transport/requests.ts';
import type { Transport } from '../kube/transport/transport.ts';
import type { EventView } from './views.ts';

/**
 * Timeout for reading the Events and Pods related to a Lease. It is short, because these reads are optional and must
 * not keep the user waiting.
 */
export const DEADLINE_MS = 3_000;
const MAX_EVENTS = 100;

type KubernetesEvent = Wire<CoreV1Event>;

export interface EventList {
  /** Oldest first. Undefined if the Events cannot be read. */
  readonly events: readonly EventView[] | undefined;
  /** Why the Events cannot be read, unless the user may not list them. */
  readonly eventsFailure?: string | undefined;
}

/** The Events about a Lease. Sends one GET, and another after a denial; needs `list` on events. */
export async function eventsOf(
  requests: Requests,
  namespace: string,
  lease: string,
): Promise<EventList> {
  const selector = `involvedObject.kind=Lease,involvedObject.name=${lease}`;
  const outcome = await listEvents(requests, namespace, selector);
  if (outcome.kind === 'done') return { events: outcome.body };
  const isDenied = await isPermanentDenial(requests, outcome, { deadline: DEADLINE_MS });
  const eventsFailure = isDenied ? undefined : errorOf(outcome, 'list Events').message;
  return { events: undefined, eventsFailure };
}

/** The Events about a Pod, oldest first. Undefined if they cannot be read. */
export async function eventsOfPod(
  requests: Requests,
  pod: { readonly namespace: string; readonly uid: string },
): Promise<readonly EventView[] | undefined> {
  const outcome = await listEvents(requests, pod.namespace, `involvedObject.uid=${pod.uid}`);
  return outcome.kind === 'done' ? outcome.body : undefined;
}

/** The readable Events of an object with these reasons, oldest first. Sends one GET for each reason. */
export async function eventsWithReasons(
  requests: Requests,
  { namespace, uid }: { readonly namespace: string; readonly uid: string },
  reasons: readonly string[],
): Promise<(EventView & { readonly at: number })[]> {
  const lists = await Promise.all(
    reasons.map((reason) =>
      listEvents(requests, namespace, `involvedObject.uid=${uid},reason=${reason}`),
    ),
  );
  return lists
    .flatMap((outcome) => (outcome.kind === 'done' ? outcome.body : []))
    .map((event) => ({ ...event, at: Date.parse(event.time ?? '') || 0 }))
    .sort((a, b) => a.at - b.at);
}

async function listEvents(
  transport: Requests,
  namespace: string,
  fieldSelector: string,
): Promise<Outcome<EventView[]>> {
  const outcome = await transport.request<{ readonly items?: readonly KubernetesEvent[] }>({
    method: 'GET',
    path: `/api/v1/namespaces/${namespace}/events`,
    query: { fieldSelector, limit: String(MAX_EVENTS) },
    deadline: DEADLINE_MS,
  });
  if (outcome.kind !== 'done') return outcome;
  const events = (outcome.body.items ?? []).map(eventView);
  return { ...outcome, body: events.sort((a, b) => ((a.time ?? '') < (b.time ?? '') ? -1 : 1)) };
}

function eventView(event: KubernetesEvent): EventView {
  const { series, lastTimestamp, eventTime, firstTimestamp } = event;
  const time = series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? firstTimestamp;
  const moment = Date.parse(time ?? '');
  return {
    time: Number.isNaN(moment) ? null : new Date(moment).toISOString(),
    type: event.type ?? '',
    reason: event.reason ?? '',
    message: event.message ?? '',
    count: series?.count ?? event.count ?? 1,
    source: event.reportingComponent || event.source?.component || '',
  };
}

/**
 * Whether the namespace does not exist. Returns false if the user has no permission to read the namespace. Sends one
 * GET.
 */
export async function isNamespaceMissing(transport: Transport, name: string): Promise<boolean> {
  const path = `/api/v1/namespaces/${name}`;
  return isMissing(await transport.request({ method: 'GET', path, deadline: DEADLINE_MS }));
}

type KubernetesPod = Wire<V1Pod>;

export interface PodInfo {
  readonly node: string | undefined;
  readonly object: KubernetesPod;
}

/** Reads these Pods, and omits those that cannot be read. Sends one GET for each; needs `get` on pods. */
export async function readPods(
  transport: Requests,
  namespace: string,
  names: readonly string[],
): Promise<ReadonlyMap<string, PodInfo>> {
  const pods = new Map<string, PodInfo>();
  await Promise.all(
    names.map(async (name) => {
      const outcome = await transport.request<KubernetesPod>({
        method: 'GET',
        path: `/api/v1/namespaces/${namespace}/pods/${name}`,
        deadline: DEADLINE_MS,
      });
      if (outcome.kind !== 'done') return;
      pods.set(name, { node: outcome.body.spec?.nodeName, object: outcome.body });
    }),
  );
  return pods;
}
