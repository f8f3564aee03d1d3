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
  /** The Pod that will own this process's session Leases. Undefined if the Pod is unknown or in another namespace. */
  readonly owner: OwnerReference | undefined;
  /**
   * The name of this process's container, if known. It is `ANY_CONTAINER` if this process holds locks on behalf of
   * programs in other containers, and `UNKNOWN_CONTAINER` if it may not run in the Pod at all.
   */
  readonly container?: string | undefined;
  /**
   * Whether the Pod or the container may be wrong. The process then watches its session and terms, because the
   * operator could end them while it is alive.
   */
  readonly isUnverified?: boolean;
  /** Whether this is `leasehold reserve`, whose sessions have a label that lets `unreserve` end them. */
  readonly isReservation?: boolean;
  /** Limits how many characters of `name` start the name of a session. */
  readonly maxPrefixLength?: number;
}

/** The JWT claims that identify the Pod in a service account token. */
export interface PodClaims {
  readonly namespace: string | undefined;
  readonly pod: string | undefined;
  readonly uid: string | undefined;
}

interface Claims {
  /** Only in the token of a Secret. */
  readonly 'kubernetes.io/serviceaccount/namespace'?: string;
  readonly 'kubernetes.io'?: {
    readonly namespace?: string;
    readonly pod?: { readonly name?: string; readonly uid?: string };
  };
}

/**
 * Reads the identity of this process's Pod from the JWT claims of the service account token. This avoids the need for
 * the downward API. Does not verify the signature.
 */
export function podClaims(authorization: string | undefined): PodClaims | undefined {
  const bound = claimsOf(authorization)?.['kubernetes.io'];
  if (!bound) return undefined;
  const { namespace, pod } = bound;
  return { namespace, pod: pod?.name, uid: pod?.uid };
}

/** The namespace of the token's ServiceAccount. It need not be the Pod's, because a Secret can be copied. */
export function tokenNamespace(authorization: string | undefined): string | undefined {
  const claims = claimsOf(authorization);
  return claims?.['kubernetes.io']?.namespace ?? claims?.['kubernetes.io/serviceaccount/namespace'];
}

function claimsOf(authorization: string | undefined): Claims | null | undefined {
  const [, part = ''] = /^Bearer [^.]+\.([^.]+)\.[^.]*$/.exec(authorization ?? '') ?? [];
  const text = Buffer.from(part, 'base64url').toString('utf8');
  return unlessThrown(() => JSON.parse(text) as Claims | null);
}

/**
 * Returns the identity of this process. `POD_NAME`, `POD_UID` and `POD_NAMESPACE` override the claims of the token,
 * unless they are empty. Outside a Pod, the name is the hostname plus the process id, because a developer may run
 * several processes.
 *
 * The Pod becomes the owner of the session Lease only if both are in the same cluster and namespace. Otherwise the
 * garbage collector would not find the Pod, and would delete the Lease. So the environment variables select the owner
 * only if the client connects to the Pod's own cluster. The claims always describe the cluster that accepts the token.
 */
export function identityOf(
  env: NodeJS.ProcessEnv,
  claims: PodClaims | undefined,
  { access, namespace }: { access: Pick<ClusterAccess, 'server' | 'agent'>; namespace: string },
  chosen: string | undefined,
): Identity {
  const podEnv = isOwnCluster(env, access) ? env : {};
  const pod = podEnv.POD_NAME || claims?.pod;
  const uid = podEnv.POD_UID || claims?.uid;
  const podNamespace = podEnv.POD_NAMESPACE || claims?.namespace;
  const owner: OwnerReference | undefined =
    pod !== undefined && uid !== undefined && podNamespace === namespace
      ? { apiVersion: 'v1', kind: 'Pod', name: pod, uid }
      : undefined;
  return { name: chosen ?? (env.POD_NAME || pod || processName(env)), owner };
}

/**
 * Returns the hostname plus the process id. In a Pod, returns only the hostname, which is the Pod name. The operator
 * needs that exact name to find the Pod.
 */
function processName(env: NodeJS.ProcessEnv): string {
  const isInPod = env.KUBERNETES_SERVICE_HOST !== undefined;
  return isInPod ? hostname() : `${hostname()}-${process.pid}`;
}

/**
 * Builds a candidate's identity by adding a random suffix to the name. Identities must be unique: two candidates with
 * the same identity could both consider themselves the leader.
 */
export function candidateIdentity(name: string): string {
  return `${name}_${builtins.crypto.randomBytes(4).toString('hex')}`;
}

/** Reads `/proc/self/mountinfo`. Returns an empty string if the system has no such file. */
export function readMounts(): string {
  // Read synchronously, because importing `node:fs/promises` only for this would use 1 MiB of memory.
  return unlessThrown(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '';
}
