import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { builtins } from '../util/builtins.ts';
import { unlessThrown } from '../util/errors.ts';
import type { OwnerReference } from '../protocol/lease.ts';
import type { ClusterAccess } from '../kube/transport/sockets.ts';
import { isOwnCluster } from '../kube/config/in-cluster.ts';

/** How this process appears in Leases. */
export interface Identity {
  /** The Pod name, or the hostname plus the process id. */
  readonly name: string;
  /** The Pod, if it is known and in the namespace of the sessions. */
  readonly owner: OwnerReference | undefined;
  /**
   * The container's name in that Pod, if known. `ANY_CONTAINER` if programs in other containers rely on this process.
   */
  readonly container?: string | undefined;
}

/** The claims of a service account token that is bound to a Pod. */
export interface PodClaims {
  readonly namespace: string | undefined;
  readonly pod: string | undefined;
  readonly uid: string | undefined;
}

interface Claims {
  readonly 'kubernetes.io'?: {
    readonly namespace?: string;
    readonly pod?: { readonly name?: string; readonly uid?: string };
  };
}

/**
 * Reads the Pod from the claims of our own token, so that the downward API is not needed. The signature is not
 * verified.
 */
export function podClaims(authorization: string | undefined): PodClaims | undefined {
  const [, part = ''] = /^Bearer [^.]+\.([^.]+)\.[^.]*$/.exec(authorization ?? '') ?? [];
  const text = Buffer.from(part, 'base64url').toString('utf8');
  const claims = unlessThrown(() => JSON.parse(text) as Claims | null);
  const bound = claims?.['kubernetes.io'];
  if (!bound) return undefined;
  const { namespace, pod } = bound;
  return { namespace, pod: pod?.name, uid: pod?.uid };
}

/**
 * Returns the identity of this process. `POD_NAME`, `POD_UID` and `POD_NAMESPACE` override the claims of the token.
 * Outside a Pod, the name is the hostname plus the process id, as a developer may run several processes.
 *
 * A Pod can own a session only in its own cluster and namespace. Elsewhere the garbage collector would not find the
 * Pod, and would delete the session. The environment variables describe the cluster that the process runs in; the
 * claims describe the cluster that accepts the token.
 */
export function identityOf(
  env: NodeJS.ProcessEnv,
  claims: PodClaims | undefined,
  { access, namespace }: { access: Pick<ClusterAccess, 'server' | 'agent'>; namespace: string },
  chosen: string | undefined,
): Identity {
  const podEnv = isOwnCluster(env, access) ? env : {};
  const pod = podEnv.POD_NAME ?? claims?.pod;
  const uid = podEnv.POD_UID ?? claims?.uid;
  const podNamespace = podEnv.POD_NAMESPACE ?? claims?.namespace;
  const owner: OwnerReference | undefined =
    pod !== undefined && uid !== undefined && podNamespace === namespace
      ? { apiVersion: 'v1', kind: 'Pod', name: pod, uid }
      : undefined;
  return { name: chosen ?? env.POD_NAME ?? pod ?? processName(env), owner };
}

/** In a Pod, the hostname is the Pod name. It gets no suffix, because the operator finds the Pod by this name. */
function processName(env: NodeJS.ProcessEnv): string {
  const isInPod = env.KUBERNETES_SERVICE_HOST !== undefined;
  return isInPod ? hostname() : `${hostname()}-${String(process.pid)}`;
}

/** The identity of a candidate. It is unique to this process, as two candidates with one name could both lead. */
export function candidateIdentity(name: string): string {
  return `${name}_${builtins.crypto.randomBytes(4).toString('hex')}`;
}

/** Removes the suffix that {@link candidateIdentity} adds. Returns other identities unchanged. */
export function processNameOf(identity: string): string {
  return identity.replace(/(?<=.)_[0-9a-f]{8}$/s, '');
}

/**
 * The kubelet mounts a file into each container. The host path of that file contains the Pod's uid and the container's
 * name.
 */
const KUBELET_MOUNT = /\/pods\/([0-9a-f-]{36})\/containers\/([a-z0-9]([-a-z0-9]*[a-z0-9])?)\/\S+ /;

/**
 * The name of this process's container in the Pod's spec. `LEASEHOLD_CONTAINER` overrides the mounts.
 *
 * @param mounts - the text of `/proc/self/mountinfo`
 * @param podUid - uid of our Pod; mounts of other Pods, as in nested containers, do not count
 */
export function containerOf(
  env: NodeJS.ProcessEnv,
  mounts: string,
  podUid: string,
): string | undefined {
  if (env.LEASEHOLD_CONTAINER) return env.LEASEHOLD_CONTAINER;
  for (const line of mounts.split('\n')) {
    const [, uid, name] = KUBELET_MOUNT.exec(line) ?? [];
    if (uid === podUid) return name;
  }
  return undefined;
}

/** The mounts of this process. Empty if the system has no such file. */
export function readMounts(): string {
  // Synchronous, because loading `node:fs/promises` only for this read would cost 1 MiB.
  return unlessThrown(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '';
}
