import type {
  V1ContainerStatus,
  V1DeploymentSpec,
  V1ObjectMeta,
  V1PodStatus,
} from '@kubernetes/client-node';
import type { Wire } from '../protocol/wire.ts';
import { parseTime } from '../util/lenient-json.ts';

/** The status of a lock server's Pods. */
export interface ServicePods {
  /** The desired number of replicas. Null if the Deployment cannot be read. */
  readonly expected: number | null;
  /** The most recent container termination that a Pod's status still records. */
  readonly ended: { readonly pod: string; readonly why: string; readonly at: number | null } | null;
  /** A Pod that fails to start. */
  readonly stuck: { readonly pod: string; readonly why: string } | null;
}

export interface Pod {
  readonly metadata: Required<Pick<V1ObjectMeta, 'name'>>;
  readonly status?: Wire<Pick<V1PodStatus, 'reason' | 'message' | 'conditions'>> & {
    readonly containerStatuses?: Wire<Pick<V1ContainerStatus, 'state' | 'lastState'>[]>;
  };
}

export interface Deployment {
  readonly spec?: Pick<V1DeploymentSpec, 'replicas'>;
}

/** Finds out why servers of a lock server are missing. */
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
    return {
      pod,
      why: `${reason}, exit code ${exitCode}`,
      at: parseTime(finishedAt) ?? null,
    };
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
