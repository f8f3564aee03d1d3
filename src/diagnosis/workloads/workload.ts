import { list, objectAt, text, type Json } from '../../util/lenient-json.ts';
import type { Problem } from '../problem.ts';

/** The built-in kinds that run Pods, with their API versions. */
export const WORKLOAD_KINDS = {
  Pod: 'v1',
  ReplicationController: 'v1',
  Deployment: 'apps/v1',
  ReplicaSet: 'apps/v1',
  StatefulSet: 'apps/v1',
  DaemonSet: 'apps/v1',
  Job: 'batch/v1',
  CronJob: 'batch/v1',
} as const;

export type WorkloadKind = keyof typeof WORKLOAD_KINDS;

/** A Pod, or an object with a Pod template. */
export interface Workload {
  readonly kind: WorkloadKind;
  readonly namespace: string;
  readonly name: string;
  /** As the API server returns it, with defaults. */
  readonly object: Json;
  /** The path of the Pod template with a final dot; empty for a Pod. The next fields belong to the template. */
  readonly path: string;
  readonly labels: Json;
  readonly annotations: Json;
  readonly spec: Json;
  readonly gates: readonly string[];
}

/** A mistake in a manifest. The cause names the field; the caller names the workload. */
export type WorkloadProblem = Problem<
  | 'ineffective-key'
  | 'unknown-key'
  | 'unknown-value'
  | 'misspelt-gate'
  | 'missing-label'
  | 'missing-gate'
  | 'pod-locks-off'
  | 'invalid-request'
  | 'not-a-job'
  | 'job-parallelism'
  | 'job-managed-by'
  | 'job-locks-disabled'
  | 'replace-timeout'
  | 'node-name'
  | 'unwatched-namespace'
  | 'ready-without-probe'
  | 'rollout-deadlock'
>;

const TEMPLATE_PATHS: Partial<Record<WorkloadKind, string>> = {
  Pod: '',
  CronJob: 'spec.jobTemplate.spec.template.',
};

/** Returns undefined if there is nothing to correct: the object has finished, or comes from another workload. */
export function parseWorkload(kind: WorkloadKind, object: Json): Workload | undefined {
  const metadata = objectAt(object, 'metadata');
  if (list(metadata.ownerReferences).some(isBuiltInController)) return undefined;
  if (hasFinished(objectAt(object, 'status'))) return undefined;
  const path = templatePath(kind);
  const spec = objectAtPath(object, `${path}spec`);
  return {
    kind,
    namespace: text(metadata.namespace),
    name: text(metadata.name),
    object,
    path,
    labels: objectAtPath(object, `${path}metadata.labels`),
    annotations: objectAtPath(object, `${path}metadata.annotations`),
    spec,
    gates: list(spec.schedulingGates).map(({ name }) => text(name)),
  };
}

export function templatePath(kind: WorkloadKind): string {
  return TEMPLATE_PATHS[kind] ?? 'spec.template.';
}

export function objectAtPath(object: Json, path: string): Json {
  return path.split('.').reduce(objectAt, object);
}

export function bad(kind: WorkloadProblem['kind'], cause: string, text: string): WorkloadProblem {
  return { kind, severity: 'bad', cause, remedy: [{ text }] };
}

/** The instruction to put a line of YAML into a manifest. */
export function setLine(line: string, path: string): string {
  return `set '${line}' in ${path}`;
}

function isBuiltInController({ controller, apiVersion, kind }: Json): boolean {
  if (controller !== true) return false;
  return apiVersion === 'apps/v1' || apiVersion === 'batch/v1' || kind === 'ReplicationController';
}

export function hasFinished({ phase, conditions }: Json): boolean {
  if (phase === 'Succeeded' || phase === 'Failed') return true;
  return list(conditions).some(
    ({ type, status }) => (type === 'Complete' || type === 'Failed') && status === 'True',
  );
}
