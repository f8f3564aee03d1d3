import { invalid, textOf, type LeaseholdError } from '../../util/errors.ts';
import type { ObservedPod } from '../../protocol/observed-pod.ts';

/** The Pods of a namespace, and the other data needed to map a holder identity to its Pod. */
export interface KnownPods {
  /** Existing Pods, and the deleted Pods that the operator remembers. */
  readonly pods: readonly ObservedPod[];
  readonly isPresent: (uid: string) => boolean;
  /** Pods in the other namespaces that the operator watches. */
  readonly elsewhere: () => readonly ObservedPod[];
  /** Whether a Pod runs on a node of this name. */
  readonly isNode: (name: string) => boolean;
}

interface NamedHolder {
  /** The name or hostname of the Pod. */
  readonly pod: string;
  /** The part of the holder identity that may be unique to the process, such as a UUID. Empty if there is none. */
  readonly unique: string;
}

/** Longer holder identities are ignored, to bound the cost of the regular expressions. No Pod name is this long. */
const MAX_IDENTITY_LENGTH = 512;

/**
 * The identity formats of well-known libraries. The group `pod` is the Pod's name or hostname. The optional group
 * `unique` is a suffix that each process generates at startup.
 */
const KNOWN_PATTERNS: readonly RegExp[] = [
  // controller-runtime and the Kubernetes control plane: `<pod>_<UUID>`.
  /^(?<pod>[a-z0-9.-]+)_(?<unique>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/,
  // leasehold: `<pod>_<8 hex digits>`.
  /^(?<pod>[a-z0-9.-]+)_(?<unique>[0-9a-f]{8})$/,
  // cert-manager's controller: the Pod name and a fixed suffix.
  /^(?<pod>[a-z0-9.-]+)-external-cert-manager-controller$/,
  // CSI sidecars, ingress-nginx, Kyverno, Argo Workflows: the hostname or the name of the Pod alone.
  /^(?<pod>[a-z0-9.-]+)$/,
];

/**
 * Compiles the patterns for holder identities: the given patterns first, then those of well-known libraries.
 *
 * @param given - regular expressions with a named group `pod`. An optional group `unique` matches the part that is
 *   unique to the process.
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function holderPatterns(given: readonly string[] = []): readonly RegExp[] {
  return [...given.map(pattern), ...KNOWN_PATTERNS];
}

function pattern(source: string): RegExp {
  const invalidPattern = (why: string): LeaseholdError =>
    invalid(
      `--holder-pattern ${JSON.stringify(source)} ${why}; it must extract the Pod name from the holderIdentity of a Lease, for example: ^(?<pod>[a-z0-9.-]+)_(?<unique>[0-9a-f-]{36})$`,
    );
  if (!source.includes('(?<pod>')) throw invalidPattern('has no capture group (?<pod>...)');
  try {
    return new RegExp(source, 'u');
  } catch (error) {
    throw invalidPattern(`is not a valid regular expression (${textOf(error)})`);
  }
}

/** The Pods that an identity may belong to. */
interface Holders {
  readonly candidates: readonly ObservedPod[];
  /** Matching Pods in other namespaces. A Pod can hold a Lease outside its own namespace. */
  readonly elsewhere: readonly ObservedPod[];
  /** Whether the identity belongs to a single process. */
  readonly isUnique: boolean;
}

/**
 * Finds the Pods that may have written this identity into a Lease. Returns none if the identity is a node name, because
 * any process in the host network has that hostname.
 */
export function holdersOf(
  identity: string,
  { pods, elsewhere, isNode }: KnownPods,
  patterns: readonly RegExp[],
): Holders {
  const named = namedHolder(identity, patterns);
  if (!named || isNode(named.pod)) return { candidates: [], elsewhere: [], isUnique: false };
  const matches = isNamedBy(named);
  const candidates = pods.filter(matches);
  const isOfPod =
    [...pods, ...elsewhere()].some(({ uid }) => contains(uid, named.unique)) ||
    candidates.some(({ name, hostname = '' }) => {
      return contains(name, named.unique) || contains(hostname, named.unique);
    });
  const isUnique = named.unique !== '' && !isOfPod;
  return { candidates, elsewhere: elsewhere().filter(matches), isUnique };
}

/** Returns only the `candidates` of {@link holdersOf}, which needs no scan of the other namespaces. */
export function candidatesOf(
  identity: string,
  { pods, isNode }: KnownPods,
  patterns: readonly RegExp[],
): readonly ObservedPod[] {
  const named = namedHolder(identity, patterns);
  return named && !isNode(named.pod) ? pods.filter(isNamedBy(named)) : [];
}

function isNamedBy({ pod }: NamedHolder): (candidate: ObservedPod) => boolean {
  return ({ name, hostname, longHostname }) =>
    name === pod ||
    hostname === pod ||
    (longHostname !== undefined && pod.startsWith(longHostname));
}

/**
 * A substring test that ignores dashes and case. It detects an identity suffix that is copied from the Pod's uid or
 * name. All processes of the Pod share such a suffix, so it is not unique.
 */
function contains(text: string, part: string): boolean {
  const plain = (one: string): string => one.replaceAll('-', '').toLowerCase();
  return plain(text).includes(plain(part));
}

function namedHolder(identity: string, patterns: readonly RegExp[]): NamedHolder | undefined {
  if (identity.length > MAX_IDENTITY_LENGTH) return undefined;
  for (const known of patterns) {
    const { pod, unique = '' } = known.exec(identity)?.groups ?? {};
    if (pod) return { pod, unique };
  }
  return undefined;
}
