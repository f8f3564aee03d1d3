import { list, objectAt, text, type Json } from '../../util/lenient-json.ts';
import { LOCK_LABEL, MAX_WAIT_ANNOTATION, ON_TIMEOUT_ANNOTATION } from './request.ts';

/** The condition of a Job with `max-wait` that got its lock. Such a Job never times out. */
export const ACQUIRED_CONDITION = 'leasehold.dev/LockAcquired';
/** The reason of the condition `FailureTarget` of a Job that has waited for `max-wait`. */
export const TIMEOUT_REASON = 'LockWaitTimeout';

/** With one of these conditions, the Job controller creates no further Pod. */
const FINAL_CONDITIONS = ['Complete', 'Failed', 'SuccessCriteriaMet', 'FailureTarget'];

/** The controller of an object, in the object's namespace. */
export interface OwnerRef {
  readonly name: string;
  readonly uid: string;
}

export interface JobName extends OwnerRef {
  readonly namespace: string;
}

/** The fields of a Job that matter for its lock. */
export interface LockingJob extends JobName {
  readonly resourceVersion: string;
  readonly parallelism: number;
  readonly conditions: readonly Json[];
  /** Only an `active` Job creates Pods. `finishing` includes a Job that has finished. */
  readonly state: 'active' | 'suspended' | 'terminating' | 'finishing';
  readonly hasBegun: boolean;
  /**
   * What the Pod template asks for; undefined without `max-wait`. The annotations of a Pod do not suffice: the permission
   * to edit a Pod must not allow ending its Job.
   */
  readonly onTimeout: 'fail' | 'skip' | undefined;
  /** The CronJob that has scheduled this Job. Undefined for a manual run. */
  readonly cronJob: OwnerRef | undefined;
}

export function lockingJob(job: unknown): LockingJob {
  const metadata = objectAt(job, 'metadata');
  const spec = objectAt(job, 'spec');
  const status = objectAt(job, 'status');
  const annotations = objectAt(metadata, 'annotations');
  const conditions = list(status.conditions);
  const has = (type: string): boolean =>
    conditions.some((one) => one.type === type && one.status === 'True');
  const isScheduled =
    'batch.kubernetes.io/cronjob-scheduled-timestamp' in annotations &&
    annotations['cronjob.kubernetes.io/instantiate'] !== 'manual';
  return {
    namespace: text(metadata.namespace),
    name: text(metadata.name),
    uid: text(metadata.uid),
    resourceVersion: text(metadata.resourceVersion),
    parallelism: typeof spec.parallelism === 'number' ? spec.parallelism : 1,
    conditions,
    state: FINAL_CONDITIONS.some(has) ? 'finishing' : unfinishedState(metadata, spec),
    hasBegun: has(ACQUIRED_CONDITION) || Number(status.succeeded) > 0,
    onTimeout: onTimeoutOf(objectAt(objectAt(spec, 'template'), 'metadata')),
    cronJob: isScheduled ? controllerOf(metadata, 'CronJob') : undefined,
  };
}

function unfinishedState(metadata: Json, spec: Json): LockingJob['state'] {
  if (text(metadata.deletionTimestamp) !== '') return 'terminating';
  return spec.suspend === true ? 'suspended' : 'active';
}

function onTimeoutOf(template: Json): LockingJob['onTimeout'] {
  const annotations = objectAt(template, 'annotations');
  if (!(LOCK_LABEL in objectAt(template, 'labels') && MAX_WAIT_ANNOTATION in annotations))
    return undefined;
  return annotations[ON_TIMEOUT_ANNOTATION] === 'skip' ? 'skip' : 'fail';
}

export function controllerOf(metadata: Json, kind: 'Job' | 'CronJob'): OwnerRef | undefined {
  const owner = list(metadata.ownerReferences).find(
    (one) => one.controller === true && one.apiVersion === 'batch/v1' && one.kind === kind,
  );
  return owner && parseOwner(formatOwner({ name: text(owner.name), uid: text(owner.uid) }));
}

export function formatOwner({ name, uid }: OwnerRef): string {
  return `${name}/${uid}`;
}

/** The API server does not validate an owner's name and uid, and they end up in lock entries and request paths. */
export function parseOwner(value = ''): OwnerRef | undefined {
  const [, name, uid] = /^([a-z0-9][a-z0-9.-]{0,252})\/([a-z0-9-]{1,64})$/.exec(value) ?? [];
  return name && uid ? { name, uid } : undefined;
}
