import { resolve } from 'node:path';
import type { Clock } from '../util/clock.ts';
import { milliseconds } from '../util/duration.ts';
import { checkNamespace } from '../protocol/lease-name.ts';
import type { ClusterAccess } from './transport/sockets.ts';
import { Transport } from './transport/transport.ts';
import { inClusterAccess, isInCluster } from './config/in-cluster.ts';
import type { KubeConfigLike } from './config/kubeconfig-like.ts';
import { systemClock } from './system-clock.ts';

/** As in the options of `connect`. */
export interface ClusterChoice {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
  readonly namespace?: string | undefined;
}

/** Command-line overrides, as in kubectl. */
export interface Overrides {
  /** A cluster and a user of the kubeconfig that replace those of the context. */
  readonly cluster?: string | undefined;
  readonly user?: string | undefined;
  /** The user, groups and UID to impersonate. */
  readonly as?: string | undefined;
  readonly asGroup?: string | readonly string[] | undefined;
  readonly asUid?: string | undefined;
  /** The maximum duration of a request: `5s`, or a number of seconds. 0 selects leasehold's own timeouts. */
  readonly requestTimeout?: string;
}

/** Like {@link ClusterChoice}, but also accepts a `KubeConfig` object instead of a file. */
interface OpenOptions extends Omit<ClusterChoice, 'kubeconfig'>, Overrides {
  readonly kubeconfig?: string | KubeConfigLike | undefined;
}

/** Access to one API server, without a session. */
export interface Cluster {
  readonly access: ClusterAccess;
  readonly transport: Transport;
  /** The chosen namespace, or that of the Pod or the context. */
  readonly namespace: string;
  readonly clock: Clock;
  /**
   * The options with which another process in the same environment can open this cluster. Undefined if that is not
   * possible.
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
  const clock = systemClock();
  const access = await accessOf(choice, clock);
  const namespace = choice.namespace ?? access.namespace;
  checkNamespace(namespace);
  const { kubeconfig, context, cluster, user, as, asGroup, asUid } = choice;
  // A `KubeConfig` object cannot be passed to another process. The supervisor then uses its default credentials, if
  // they are for the same server.
  const file = typeof kubeconfig === 'string' ? kubeconfig && resolve(kubeconfig) : undefined;
  return {
    access,
    transport: new Transport(access, clock, limit),
    namespace,
    clock,
    choice: { kubeconfig: file, context, cluster, user, as, asGroup, asUid },
  };
}

function limitOf(text = '0'): number | undefined {
  const duration = /^\d+$/.test(text) ? `${text}s` : text;
  return milliseconds(duration, '--request-timeout') || undefined;
}

async function accessOf(choice: OpenOptions, clock: Clock): Promise<ClusterAccess> {
  const { kubeconfig, context, cluster, user, as, asGroup, asUid } = choice;
  const isChosen = [kubeconfig, context, cluster, user].some((one) => one !== undefined);
  const inPod = !isChosen && isInCluster(process.env) && inClusterAccess(process.env, clock);
  if (inPod && (as ?? asGroup ?? asUid) === undefined) return inPod;
  // Loaded only if it is needed, as it includes a YAML parser and more.
  const { kubeconfigAccess, impersonation } = await import('./config/kubeconfig.ts');
  const acting = {
    ...(as === undefined ? {} : { as }),
    ...(asGroup === undefined ? {} : { 'as-groups': [asGroup].flat() }),
    ...(asUid === undefined ? {} : { 'as-uid': asUid }),
  };
  if (inPod) return Object.assign(inPod, { headers: impersonation(acting) });
  return kubeconfigAccess({ kubeconfig, context, cluster, user, acting }, clock);
}
