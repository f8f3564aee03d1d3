import type { CoreV1Event, V1Pod } from '@kubernetes/client-node';
import type { Wire } from '../protocol/wire.ts';
import { isMissing } from '../kube/outcome.ts';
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

/** The Events about a Lease, oldest first. Undefined if they cannot be read. Sends one GET; needs `list` on events. */
export function eventsOf(transport: Transport, namespace: string, lease: string) {
  return listEvents(transport, namespace, `involvedObject.kind=Lease,involvedObject.name=${lease}`);
}

/** Like {@link eventsOf}, for a Pod. */
export function eventsOfPod(
  transport: Requests,
  pod: { readonly namespace: string; readonly uid: string },
) {
  return listEvents(transport, pod.namespace, `involvedObject.uid=${pod.uid}`);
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
    .flatMap((events) => events ?? [])
    .map((event) => ({ ...event, at: Date.parse(event.time ?? '') || 0 }))
    .sort((a, b) => a.at - b.at);
}

async function listEvents(transport: Requests, namespace: string, fieldSelector: string) {
  const outcome = await transport.request<{ readonly items?: readonly KubernetesEvent[] }>({
    method: 'GET',
    path: `/api/v1/namespaces/${namespace}/events`,
    query: { fieldSelector, limit: String(MAX_EVENTS) },
    deadline: DEADLINE_MS,
  });
  if (outcome.kind !== 'done') return undefined;
  const events = (outcome.body.items ?? []).map(eventView);
  return events.sort((a, b) => ((a.time ?? '') < (b.time ?? '') ? -1 : 1));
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
