import type { PolicyRule } from '../cluster/objects.ts';

/** Helm options that enable every feature and set every value that appears in a manifest. */
export const EVERYTHING = ['-f', 'test/cluster/chart/everything.yaml'];

/**
 * Helm options that set the free-form values. These values appear unchanged in the manifests, or change whole parts of
 * the manifests.
 */
export const FREE_FORM_VALUES = ['-f', 'test/cluster/chart/free.yaml'];

/** Helm options for lock servers, both with default values and with every value set. */
export const LOCK_SERVERS = ['-f', 'test/cluster/chart/lock-servers.yaml'];

/** Any object of the Kubernetes API. */
export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  /** Only in a Role or ClusterRole. */
  readonly rules?: readonly PolicyRule[];
  /** Only in a ConfigMap. */
  readonly data?: Readonly<Record<string, string>>;
  readonly [field: string]: unknown;
}

/** Returns the only manifest with this kind and name. */
export function find(manifests: readonly Manifest[], kind: string, name: string): Manifest {
  const [found, ...others] = manifests.filter(
    (manifest) => manifest.kind === kind && manifest.metadata.name === name,
  );
  if (!found || others.length > 0) throw new Error(`expected exactly one ${kind} ${name}`);
  return found;
}

/** Sorts by kind, namespace and name, so that the output of different tools can be compared. */
export function byName(manifests: readonly Manifest[]): Manifest[] {
  const key = ({ kind, metadata }: Manifest): string =>
    `${kind} ${metadata.namespace ?? ''} ${metadata.name}`;
  return [...manifests].sort((a, b) => (key(a) < key(b) ? -1 : 1));
}
