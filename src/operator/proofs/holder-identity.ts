import { invalid, textOf, type LeaseholdError } from '../../util/errors.ts';
import type { ObservedPod } from '../cache/observed-pod.ts';

/** The Pods of a namespace, and what is needed to find the Pod that an identity belongs to. */
export interface KnownPods {
  /** Existing Pods, and deleted ones as far as the operator saw them. */
  readonly pods: readonly ObservedPod[];
  readonly isPresent: (uid: string) => boolean;
  /** Pods in the other namespaces that the operator watches. */
  readonly elsewhere: readonly ObservedPod[];
  /** Names of the nodes that Pods run on. */
  readonly nodes: ReadonlySet<string>;
}

interface NamedHolder {
  /** The name or hostname of the Pod. */
  readonly pod: string;
  /** The part that may be unique to the process; empty if there is none. */
  readonly unique: string;
}

/** Names of Pods are shorter. The limit bounds the work of the patterns. */
const MOST_IDENTITY_CHARACTERS = 512;

/**
 * The identities that well-known libraries write. The group `pod` is the name or hostname of the
 * Pod. The group `unique`, if any, is what a process generates when it starts.
 */
const KNOWN_PATTERNS: readonly RegExp[] = [
  // controller-runtime, the components of Kubernetes.
  /^(?<pod>[a-z0-9.-]+)_(?<unique>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/,
  // leasehold.
  /^(?<pod>[a-z0-9.-]+)_(?<unique>[0-9a-f]{8})$/,
  // cert-manager's controller.
  /^(?<pod>[a-z0-9.-]+)-external-cert-manager-controller$/,
  // CSI sidecars, ingress-nginx, Kyverno, Argo Workflows: the hostname or the name of the Pod alone.
  /^(?<pod>[a-z0-9.-]+)$/,
];

/**
 * The patterns that identities are matched with: the given ones first, then those of well-known libraries.
 *
 * @param given - regular expressions with a group `pod`, and a group `unique` if a part is unique to the process
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function holderPatterns(given: readonly string[] = []): readonly RegExp[] {
  return [...given.map(pattern), ...KNOWN_PATTERNS];
}

function pattern(source: string): RegExp {
  const refused = (why: string): LeaseholdError =>
    invalid(
      `the holder pattern ${JSON.stringify(source)} ${why}; an example: ^(?<pod>[a-z0-9.-]+)_(?<unique>[0-9a-f-]{36})$`,
    );
  if (!source.includes('(?<pod>')) throw refused('has no group named pod');
  try {
    return new RegExp(source, 'u');
  } catch (error) {
    throw refused(`is no regular expression (${textOf(error)})`);
  }
}

/** The Pods that an identity may belong to. */
interface Holders {
  readonly candidates: readonly ObservedPod[];
  /** Pods of other namespaces, which may hold Leases here, too. */
  readonly elsewhere: readonly ObservedPod[];
  /** Whether the identity belongs to a single process. */
  readonly isUnique: boolean;
}

/**
 * Finds the Pods that may have written this identity into a Lease. Finds none if the identity is
 * the name of a node: processes in the network of a node have that as their hostname.
 */
export function holdersOf(
  identity: string,
  { pods, elsewhere, nodes }: KnownPods,
  patterns: readonly RegExp[],
): Holders {
  const named = namedHolder(identity, patterns);
  if (!named || nodes.has(named.pod)) return { candidates: [], elsewhere: [], isUnique: false };
  const isMeant = ({ name, hostname, longHostname }: ObservedPod): boolean =>
    name === named.pod ||
    hostname === named.pod ||
    (longHostname !== undefined && named.pod.startsWith(longHostname));
  const candidates = pods.filter(isMeant);
  const isOfPod =
    [...pods, ...elsewhere].some(({ uid }) => contains(uid, named.unique)) ||
    candidates.some(({ name, hostname = '' }) => {
      return contains(name, named.unique) || contains(hostname, named.unique);
    });
  const isUnique = named.unique !== '' && !isOfPod;
  return { candidates, elsewhere: elsewhere.filter(isMeant), isUnique };
}

/** Used to find out whether the "unique" part comes from the Pod. Then every process of that Pod has it. */
function contains(text: string, part: string): boolean {
  const plain = (one: string): string => one.replaceAll('-', '').toLowerCase();
  return plain(text).includes(plain(part));
}

function namedHolder(identity: string, patterns: readonly RegExp[]): NamedHolder | undefined {
  if (identity.length > MOST_IDENTITY_CHARACTERS) return undefined;
  for (const known of patterns) {
    const { pod, unique = '' } = known.exec(identity)?.groups ?? {};
    if (pod) return { pod, unique };
  }
  return undefined;
}
