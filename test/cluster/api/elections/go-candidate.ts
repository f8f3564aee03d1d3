import type { ClusterAccess } from '../../../../harness/cluster/access.ts';
import { startElector, type Elector } from '../../../../harness/cluster/elector.ts';

/** Leader election timings, in milliseconds. */
export interface ElectionTimings {
  readonly leaseDuration: number;
  readonly renewDeadline: number;
  readonly retryPeriod: number;
}

/** Starts a candidate that uses client-go. */
export function goCandidate(
  { cluster, namespace }: { readonly cluster: ClusterAccess; readonly namespace: string },
  name: string,
  times: ElectionTimings,
): Promise<Elector> {
  return startElector({
    kubeconfigPath: cluster.kubeconfigPath,
    namespace,
    name,
    identity: 'client-go',
    leaseDurationMilliseconds: times.leaseDuration,
    renewDeadlineMilliseconds: times.renewDeadline,
    retryPeriodMilliseconds: times.retryPeriod,
    releaseOnCancel: true,
  });
}
