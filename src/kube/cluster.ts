import { resolve } from 'node:path';
import type { Clock } from '../util/clock.ts';
import { milliseconds } from '../util/duration.ts';
import { checkNamespace } from '../protocol/lease-name.ts';
import type { ClusterAccess } from './transport/sockets.ts';
import { Transport } from './transport/transport.ts';
import { inClusterAccess, isInCluster, type PodAccess } from './config/in-cluster.ts';
import type { KubeConfigLike } from './config/kubeconfig-like.ts';
import { systemClock } from './system-clock.ts';
import { commonMetadata, type CommonMetadata } from './common-metadata.ts';

/** Selects a cluster and a namespace. The fields have the same meaning as the options of `connect()`. */
export interface ClusterChoice {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
  readonly namespace?: string | undefined;
}

/** Command-line overrides, as in kubectl. */
export interface Overrides {
  /**
   * The names of the kubeconfig cluster and user to use. They override the cluster and user of the selected context.
   */
  readonly cluster?: string | undefined;
  readonly user?: string | undefined;
  /** The user, groups and UID to impersonate. */
  readonly as?: string | undefined;
  readonly asGroup?: string | readonly string[] | undefined;
  readonly asUid?: string | undefined;
  /**
   * The timeout of a request: a duration such as `5s`, or a number of seconds. With 0, leasehold uses its default
   * timeouts.
   */
  readonly requestTimeout?: string;
}

/** Like {@link ClusterChoice}, but also accepts a `KubeConfig` object instead of a file. */
interface OpenOptions
  extends Omit<ClusterChoice, 'kubeconfig'>, Overrides, Partial<CommonMetadata> {
  readonly kubeconfig?: string | KubeConfigLike | undefined;
}

/** Access to one API server, without a session. */
export interface Cluster {
  readonly access: ClusterAccess;
  readonly transport: Transport;
  /** The namespace from the options. It defaults to the namespace of the Pod or of the kubeconfig context. */
  readonly namespace: string;
  /** Whether this is a Pod that uses `default` because neither an option nor its token's volume names a namespace. */
  readonly isNamespaceAssumed?: boolean;
  readonly clock: Clock;
  /**
   * The options with which another process, such as the supervisor, tries to open the same cluster. A `KubeConfig`
   * object is not included, so these options may select another cluster. Undefined for a cluster that `openCluster()`
   * did not open, such as a test server.
   */
  readonly choice?: ClusterChoice & Overrides;
}

/**
 * Finds the API server and the credentials. Sends nothing, but may run an exec plugin.
 *
 * @throws LeaseholdError `CONFIGURATION`, `INVALID_ARGUMENT`
 */
export async function openCluster(choice: OpenOptions): Promise<Cluster> {
  if (choice.namespace !== undefined) checkNamespace(choice.namespace);
  const limit = limitOf(choice.requestTimeout);
  const metadata = commonMetadata(choice, process.env);
  const clock = systemClock();
  const access = await accessOf(choice, clock);
  const namespace = choice.namespace ?? access.namespace;
  checkNamespace(namespace);
  const { kubeconfig, context, cluster, user, as, asGroup, asUid } = choice;
  // Another process, such as the supervisor, can be given a kubeconfig path, but not a `KubeConfig` object. If there is
  // no path, the supervisor falls back to its default credentials. It uses those credentials only if they are for the
  // same API server.
  const file = typeof kubeconfig === 'string' ? kubeconfig && resolve(kubeconfig) : undefined;
  return {
    access,
    transport: new Transport(access, clock, limit, metadata),
    namespace,
    isNamespaceAssumed: choice.namespace === undefined && access.isNamespaceAssumed === true,
    clock,
    choice: { kubeconfig: file, context, cluster, user, as, asGroup, asUid },
  };
}

function limitOf(text = '0'): number | undefined {
  const duration = /^\d+$/.test(text) ? `${text}s` : text;
  return milliseconds(duration, '--request-timeout') || undefined;
}

async function accessOf(choice: OpenOptions, clock: Clock): Promise<PodAccess> {
  const { kubeconfig, context, cluster, user, as, asGroup, asUid } = choice;
  const isChosen = [kubeconfig, context, cluster, user].some((one) => one !== undefined);
  const inPod = !isChosen && isInCluster(process.env) && inClusterAccess(process.env, clock);
  if (inPod && (as ?? asGroup ?? asUid) === undefined) return inPod;
  // Imported on demand, because the module loads a YAML parser and other code that most Pods do not need.
  const { kubeconfigAccess, impersonation } = await import('./config/kubeconfig.ts');
  const acting = {
    ...(as === undefined ? {} : { as }),
    ...(asGroup === undefined ? {} : { 'as-groups': [asGroup].flat() }),
    ...(asUid === undefined ? {} : { 'as-uid': asUid }),
  };
  if (inPod) return Object.assign(inPod, { headers: impersonation(acting) });
  return kubeconfigAccess({ kubeconfig, context, cluster, user, acting }, clock);
}
