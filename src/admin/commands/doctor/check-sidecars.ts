import { lacksSidecar, SIDECAR_LABEL } from '../../../diagnosis/workloads/sidecar.ts';
import { collect } from '../../../kube/informer/collection.ts';
import type { Requests } from '../../../kube/transport/requests.ts';
import { list, objectAt, text } from '../../../util/lenient-json.ts';
import type { Finding } from './finding.ts';

/** The first minor version of Kubernetes with mutating admission policies. */
const INJECTION_SINCE = 36;
const ADD_IT =
  'add the sidecar to the Pod template with Helm or Kustomize (docs/guides/sidecar.md#add-it-to-a-pod)';

/**
 * Finds Pods that have the sidecar's label, but no sidecar. Skips Pods that it cannot list, which the check of the
 * workloads reports.
 *
 * @param namespace - all namespaces if undefined
 * @param minor - the minor version of Kubernetes; NaN if it is unknown
 */
export async function checkSidecars(
  requests: Requests,
  namespace: string | undefined,
  minor: number,
): Promise<Finding[]> {
  const path = `/api/v1${namespace === undefined ? '' : `/namespaces/${namespace}`}/pods`;
  const outcome = await collect(requests, { path, selector: `${SIDECAR_LABEL}=true` }, (pod) => {
    if (!lacksSidecar({ ...pod })) return undefined;
    const metadata = objectAt(pod, 'metadata');
    const owner = list(metadata.ownerReferences).find(({ controller }) => controller === true);
    return {
      namespace: text(metadata.namespace),
      name: text(metadata.name),
      workload: text((owner ?? metadata).uid),
    };
  });
  if (outcome.kind !== 'done') return [];
  const workloads = Map.groupBy(outcome.body.items, ({ workload }) => workload);
  return [...workloads.values()].flatMap(([pod, ...others]): Finding[] => {
    if (!pod) return [];
    const scope = namespace === undefined ? `namespace ${pod.namespace}: ` : '';
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    return [
      {
        check: 'sidecar',
        level: 'warning',
        message: `${scope}Pod ${pod.name}${more}: the label ${SIDECAR_LABEL}=true has added no sidecar`,
        remedy: remedyFor(pod.namespace, minor),
        data: { namespace: pod.namespace, pod: pod.name },
      },
    ];
  });
}

function remedyFor(namespace: string, minor: number): string {
  return minor < INJECTION_SINCE
    ? `${ADD_IT}, because injection needs Kubernetes 1.${INJECTION_SINCE}`
    : `set the chart value sidecar.injection.enabled=true, add ${namespace} to operator.namespaces if that is set, and then replace the Pod; or ${ADD_IT}`;
}
