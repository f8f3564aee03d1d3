import { collect, type Listable } from '../../../kube/informer/collection.ts';
import type { Outcome } from '../../../kube/outcome.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import { LEADER_LABEL } from '../../../protocol/observed-pod.ts';

interface Service extends Listable {
  readonly metadata: { readonly name: string; readonly resourceVersion?: string };
  readonly spec?: { readonly selector?: Readonly<Record<string, string>> };
}

interface Endpoint {
  readonly conditions?: { readonly ready?: boolean | null; readonly serving?: boolean | null };
  readonly targetRef?: { readonly uid?: string };
}

interface EndpointSlice extends Listable {
  readonly endpoints?: readonly Endpoint[] | null;
}

/**
 * Whether the leader label can be removed from the former leader's Pod without an outage. Checks each Service that
 * selects this label value. If the Service routes to the former leader, it must also route to the new leader. Sends one
 * LIST for the Services, and one LIST of EndpointSlices per matching Service.
 *
 * @param value - the value of the leader label
 * @param from - UID of the former leader's Pod
 * @param to - UID of the new leader's Pod
 */
export async function haveEndpointsMoved(
  requests: Requests,
  namespace: string,
  { value, from, to }: { value: string; from: string; to: string },
  signal: AbortSignal,
): Promise<Outcome<boolean>> {
  const services = await collect(
    requests,
    { path: `/api/v1/namespaces/${namespace}/services` },
    (item) => {
      const { metadata, spec } = item as Service;
      return spec?.selector?.[LEADER_LABEL] === value ? metadata.name : undefined;
    },
    signal,
  );
  if (services.kind !== 'done') return services;
  for (const service of services.body.items) {
    const slices = await collect(
      requests,
      {
        path: `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`,
        selector: `kubernetes.io/service-name=${service}`,
      },
      endpointsOf,
      signal,
    );
    if (slices.kind !== 'done') return slices;
    const endpoints = slices.body.items.flat();
    const isServed = endpoints.some((one) => one.targetRef?.uid === from && isServing(one));
    const isReached = endpoints.some((one) => one.targetRef?.uid === to && isReady(one));
    if (isServed && !isReached) return { ...slices, body: false };
  }
  return { ...services, body: true };
}

/** @throws Error if the item is malformed */
function endpointsOf(item: Listable): readonly Endpoint[] {
  const { endpoints } = item as EndpointSlice;
  const found: unknown = endpoints ?? [];
  if (Array.isArray(found) && found.every((one) => typeof one === 'object' && one !== null)) {
    return found as Endpoint[];
  }
  throw new Error('the endpoints of a slice are not a list');
}

/** Whether the endpoint is ready. The EndpointSlice API defines a missing `ready` condition as true. */
function isReady({ conditions }: Endpoint): boolean {
  return conditions?.ready ?? true;
}

/**
 * Whether the endpoint can receive traffic. A terminating Pod is not ready, but still receives traffic while the
 * Service has no other endpoint.
 */
function isServing(endpoint: Endpoint): boolean {
  return endpoint.conditions?.serving ?? isReady(endpoint);
}
