import { list, objectAt, text, type Json } from '../../util/lenient-json.ts';
import { objectAtPath } from './workload.ts';

/** The cluster's bindings of admission policies; undefined if they cannot be listed. */
export interface Bindings {
  readonly validating: readonly Json[] | undefined;
  readonly mutating: readonly Json[] | undefined;
}

/** What the chart's policies show about one namespace. All fields are false if that is unknown. */
export interface Admission {
  /** Pod locks are installed, but only for other namespaces. */
  readonly isUnwatched: boolean;
  /** No policy adds the scheduling gate. */
  readonly needsGate: boolean;
  /** Pod locks are installed without `operator.jobLocks`. */
  readonly lacksJobLocks: boolean;
}

export function admissionIn(namespace: string, { validating, mutating }: Bindings): Admission {
  const requests = named(validating ?? [], /-pod-lock-request(\.|$)/);
  const jobs = named(validating ?? [], /-operator-jobs(\.|$)/);
  const gates = mutating && named(mutating, /-pod-lock-gate(\.|$)/);
  const applies = (binding: Json): boolean =>
    list(objectAtPath(binding, 'spec.matchResources.namespaceSelector').matchExpressions)
      // Some providers add expressions that exempt their own namespaces.
      .filter(({ key, operator }) => key === 'kubernetes.io/metadata.name' && operator === 'In')
      .every(({ values }) => Array.isArray(values) && values.includes(namespace));
  return {
    isUnwatched: requests.length > 0 && !requests.some(applies),
    needsGate: gates !== undefined && !gates.some(applies),
    lacksJobLocks: requests.some(applies) && !jobs.some(applies),
  };
}

function named(bindings: readonly Json[], pattern: RegExp): Json[] {
  return bindings.filter((binding) => pattern.test(text(objectAt(binding, 'metadata').name)));
}
