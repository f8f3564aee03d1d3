import { defaultHostname } from '../protocol/pod-hostname.ts';
import { ANY_CONTAINER, UNKNOWN_CONTAINER } from '../protocol/lease.ts';
import type { Identity } from './identity.ts';

/** What a process can find out about where it runs. */
export interface ContainerSignals {
  /** The text of `/proc/self/mountinfo`. */
  readonly mounts: string;
  readonly hostname: string;
  /** The value of `LEASEHOLD_CONTAINER`. */
  readonly stated: string | undefined;
  /** The uid of the Pod to which the service account token is bound. */
  readonly tokenPodUid: string | undefined;
}

interface OwnContainer extends Pick<Identity, 'container' | 'isUnverified'> {
  /** Why the container is `UNKNOWN_CONTAINER`, and what to do about it. */
  readonly problem?: string;
}

/**
 * The kubelet mounts a termination log into each container. Its host path, the fourth field of a line, contains the
 * Pod's uid and the container's name.
 */
const KUBELET_MOUNT = /^(?:\S+ ){3}\S*\/pods\/([0-9a-f-]{32,36})\/containers\/([-a-z0-9]+)\/\S+ /gm;

/**
 * Returns the container whose termination proves that this process is dead. Only the kubelet's mount verifies it: tokens
 * and environment variables can be copied to other containers and machines. See docs/design/proofs-of-death.md.
 *
 * @param pod - the Pod that the token or the environment names
 * @param isForOthers - whether programs in other containers rely on this process, so that only its Pod matters
 */
export function ownContainer(
  pod: { readonly name: string; readonly uid: string } | undefined,
  { mounts, hostname, stated = '', tokenPodUid }: ContainerSignals,
  isForOthers: boolean,
): OwnContainer {
  if (!pod) return { container: isForOthers ? ANY_CONTAINER : undefined };
  const all = [...mounts.matchAll(KUBELET_MOUNT)].map(([, uid, name = '']) => ({ uid, name }));
  const own = all.filter(({ uid }) => uid === pod.uid);
  const isUnverified = own.length === 0;
  // Sandboxed runtimes hide the mount, and a virtual cluster's Pod has another uid on its node. Both keep the hostname.
  if (isUnverified && !isHostnameOf(pod.name, hostname)) {
    if ((tokenPodUid ?? pod.uid) !== pod.uid) {
      return unknown(
        `its token belongs to another Pod than POD_UID. Remove POD_NAME and POD_UID, or set them by the downward API`,
      );
    }
    if (all.length > 0) {
      return unknown(
        `neither its mounts nor its hostname ${hostname} match Pod ${pod.name}. In a virtual cluster, remove hostname and hostNetwork from the Pod's spec. If it runs in another Pod, give it the token of that Pod`,
      );
    }
    if (stated === '') {
      return unknown(
        `nothing shows that it runs in Pod ${pod.name}. If it does, set LEASEHOLD_CONTAINER to the name of its container`,
      );
    }
  }
  if (isForOthers || stated === ANY_CONTAINER) return { container: ANY_CONTAINER, isUnverified };
  const [mounted, another] = new Set((isUnverified ? all : own).map(({ name }) => name));
  if (another !== undefined) {
    return unknown(
      "it has the mounts of several containers. Remove the hostPath volumes that lead into the kubelet's directory of this Pod",
    );
  }
  if (mounted !== undefined && stated !== '' && stated !== mounted) {
    return unknown(
      `LEASEHOLD_CONTAINER is ${stated}, but its mounts belong to container ${mounted}. Remove the variable`,
    );
  }
  return { container: isUnverified ? stated || undefined : mounted, isUnverified };
}

/** vcluster sets the hostname explicitly, and has to replace the dots of the name for that. */
function isHostnameOf(podName: string, hostname: string): boolean {
  const usual = defaultHostname(podName);
  return hostname === usual || hostname === usual.replaceAll('.', '-');
}

function unknown(problem: string): OwnContainer {
  return { container: UNKNOWN_CONTAINER, isUnverified: true, problem };
}
