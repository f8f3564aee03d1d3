/**
 * What the operator's leader publishes as the value of its election: `BUILD features=A,B namespaces=C,D`. `doctor` reads
 * it there, because its users may not be allowed to read Pods. The value ends with the term, so it is correct after a rollback.
 */

/** An election's value has at most 1,024 bytes. A longer list of namespaces is left out. */
const MAX_NAMESPACES_LENGTH = 800;
const ALL = '*';

interface OperatorSettings {
  /** All if undefined. */
  readonly namespaces: readonly string[] | undefined;
  readonly podLocks?: boolean | undefined;
  readonly jobLocks?: boolean | undefined;
  readonly leaderLabel?: boolean | undefined;
}

/** `null` means that the operator has not published a field. */
export interface OperatorScope {
  /** The names of its flags, such as `pod-locks`. */
  readonly features: readonly string[] | null;
  /** `*` stands for all namespaces. */
  readonly namespaces: readonly string[] | null;
}

export function formatOperatorStatus(build: string, settings: OperatorSettings): string {
  const features = [
    ...(settings.podLocks ? ['pod-locks'] : []),
    ...(settings.jobLocks ? ['job-locks'] : []),
    ...(settings.leaderLabel ? ['leader-label'] : []),
  ];
  const namespaces = settings.namespaces?.join() ?? ALL;
  const scope = namespaces.length > MAX_NAMESPACES_LENGTH ? '' : ` namespaces=${namespaces}`;
  return `${build} features=${features.join()}${scope}`;
}

/** Ignores the fields that it does not know. */
export function parseOperatorStatus(value = ''): { build: string; scope: OperatorScope } {
  const [build = '', ...fields] = value.split(' ');
  const listOf = (key: string): string[] | null => {
    const field = fields.find((one) => one.startsWith(`${key}=`));
    return field === undefined ? null : (field.slice(key.length + 1).match(/[^,]+/g) ?? []);
  };
  return { build, scope: { features: listOf('features'), namespaces: listOf('namespaces') } };
}

/** Undefined if that is unknown. */
export function watches({ namespaces }: OperatorScope, namespace: string): boolean | undefined {
  return namespaces?.some((one) => one === ALL || one === namespace);
}
