/** The values of the labels that users set on Namespaces and Leases. The chart's files/label-values.yaml has the same. */
export const LABEL_VALUES = {
  Namespace: {
    'leasehold.dev/guard': ['enforced', 'warn', 'off'],
    'leasehold.dev/reclaim': ['enabled', 'disabled'],
    'leasehold.dev/watched': ['true', 'false'],
  },
  Lease: {
    'leasehold.dev/guard': ['enforced', 'off'],
    'leasehold.dev/reclaim': ['enabled', 'disabled'],
    'leasehold.dev/leader-label': ['enabled', 'disabled'],
  },
} as const;

export type LabelledKind = keyof typeof LABEL_VALUES;

interface UnknownValue {
  readonly key: string;
  readonly value: string;
  readonly known: readonly string[];
}

/** Returns the labels that have no effect because of their value. */
export function unknownValues(
  kind: LabelledKind,
  labels: Readonly<Record<string, string>> = {},
): UnknownValue[] {
  return Object.entries<readonly string[]>(LABEL_VALUES[kind]).flatMap(([key, known]) => {
    const value = labels[key];
    return value === undefined || known.includes(value) ? [] : [{ key, value, known }];
  });
}
