import { kindOf } from '../util/arguments.ts';
import { builtins } from '../util/builtins.ts';
import { invalid } from '../util/errors.ts';
import { NAME_ANNOTATION, ROLE_LABEL, type Lease } from './lease.ts';

const DNS_SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const MAX_NAME_LENGTH = 1_024;
const MAX_LABEL_LENGTH = 63;

/** The name of a lock or election, and the name of the Lease that stores it. */
export interface LeaseName {
  /** `metadata.name` of the Lease: a DNS subdomain. */
  readonly lease: string;
  /**
   * The name that applications use. If this name differs from the Lease name, it is stored in the annotation
   * `leasehold.dev/name`.
   */
  readonly original: string;
}

/**
 * Maps the name of a lock or election to a Lease name. A valid DNS subdomain is used unchanged, so the function is
 * idempotent. Any other name becomes a readable slug plus 16 hex digits of the name's SHA-256. Two hashed names collide
 * with a probability of 2^-64.
 */
export function leaseName(original: string): LeaseName {
  if (typeof original !== 'string' || original === '' || original.length > MAX_NAME_LENGTH) {
    throw invalid(
      `a name must be a string of 1 to ${MAX_NAME_LENGTH} characters; this one is ${typeof original === 'string' ? `${original.length} long` : `of type ${typeof original}`}`,
    );
  }
  if (original.length <= 253 && DNS_SUBDOMAIN.test(original)) return { lease: original, original };
  const hash = hashOf(original);
  const slug = slugOf(original, 40);
  return { lease: slug === '' ? hash : `${slug}-${hash}`, original };
}

export function newMetadata(
  role: 'lock' | 'state',
  { lease: name, original }: LeaseName,
  namespace: string,
  annotations: Readonly<Record<string, string>> = {},
): Lease['metadata'] {
  const named = name === original ? {} : { [NAME_ANNOTATION]: original };
  const labels = { [ROLE_LABEL]: role };
  return { name, namespace, labels, annotations: { ...annotations, ...named } };
}

/**
 * Returns the value of the Pod label `leasehold.dev/leader`, which is the name of the election's Lease. A name that is
 * too long for a label is truncated and gets a hash suffix.
 */
export function leaderLabelValue(lease: string): string {
  if (lease.length <= MAX_LABEL_LENGTH) return lease;
  const hash = hashOf(lease);
  const beginning = lease.slice(0, MAX_LABEL_LENGTH - hash.length - 1);
  return `${beginning.replace(/[.-]+$/, '')}-${hash}`;
}

/** Derives the start of a session's name from the name of its Pod or host. */
export function sessionPrefix(host: string, maxLength = Infinity): string {
  const slug = slugOf(host, Math.min(maxLength, 200));
  return slug === '' ? 'host' : slug;
}

function hashOf(name: string): string {
  // A truncated name may contain half of a surrogate pair, which UTF-8 cannot encode. Hash such a name as UTF-16.
  const bytes = Buffer.from(name, name.isWellFormed() ? 'utf8' : 'utf16le');
  return builtins.crypto.createHash('sha256').update(bytes).digest('hex').slice(0, 16);
}

function slugOf(text: string, maxLength: number): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, maxLength)
    .replace(/^-+|-+$/g, '');
}

export function checkNamespace(namespace: unknown): void {
  if (typeof namespace !== 'string')
    throw invalid(`namespace is ${kindOf(namespace)}: give a string, or leave it out`);
  if (namespace.length > 63 || !/^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/.test(namespace)) {
    throw invalid(
      `namespace ${JSON.stringify(namespace)} is not a DNS label (a-z, 0-9 and -, at most 63 characters)`,
    );
  }
}

export function randomHex(random: () => number): string {
  return Math.floor(random() * 0x1_0000_0000)
    .toString(16)
    .padStart(8, '0');
}
