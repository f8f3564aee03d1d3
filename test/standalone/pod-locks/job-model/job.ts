import type { Outcome } from '../../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../../src/kube/transport/requests.ts';
import { seconds } from '../../operator/operator-world.ts';
import { refused } from '../job-lock-world.ts';
import { podTemplateMetadata, type Workload } from './history.ts';

export type Propagation = 'Background' | 'Foreground' | 'Orphan';

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
}

interface RequestBody {
  readonly metadata?: { readonly resourceVersion?: string };
  readonly preconditions?: { readonly resourceVersion?: string };
  readonly propagationPolicy?: Propagation;
  readonly status?: { readonly conditions: Condition[] };
}

/** A Job as the API server stores it. */
export class ModelJob {
  readonly workload: Workload;
  readonly uid: string;
  readonly status = { active: 0, succeeded: 0, failed: 0, conditions: [] as Condition[] };
  isSuspended = false;
  deletedAt: number | undefined;
  /** The garbage collector's finalizer. */
  pendingPropagation: Exclude<Propagation, 'Background'> | undefined;
  /** When the quota last rejected a Pod, as the Event `FailedCreate` shows. */
  failedCreateAt: number | undefined;
  #version = { number: 0, content: '' };

  constructor(workload: Workload) {
    this.workload = workload;
    this.uid = `uid-${workload.name}`;
  }

  get isGone(): boolean {
    return this.deletedAt !== undefined && !this.pendingPropagation && !this.workload.hasFinalizer;
  }

  get isActive(): boolean {
    const isFinishing = this.has('FailureTarget') || this.has('Complete');
    return !isFinishing && !this.isSuspended && this.deletedAt === undefined;
  }

  has(type: string): boolean {
    return this.status.conditions.some((one) => one.type === type);
  }

  add(type: string): void {
    if (!this.has(type)) this.status.conditions.push({ type, status: 'True' });
  }

  delete(propagation: Propagation, now: number): void {
    if (this.isGone) return;
    this.deletedAt ??= now;
    this.pendingPropagation = propagation === 'Background' ? undefined : propagation;
  }

  serve({ method, body }: KubeRequest, now: number): Outcome<never> {
    if (this.isGone) return refused(404, 'NotFound');
    const { metadata, preconditions, propagationPolicy, status } = (body ?? {}) as RequestBody;
    const expected = (preconditions ?? metadata)?.resourceVersion;
    if (expected !== undefined && expected !== this.#resourceVersion())
      return refused(409, 'Conflict');
    if (method === 'DELETE') this.delete(propagationPolicy ?? 'Orphan', now);
    if (status) {
      const types = status.conditions.map(({ type }) => type);
      if (types.includes('Complete') && types.includes('FailureTarget'))
        return refused(422, 'Invalid');
      this.status.conditions = [...status.conditions];
    }
    return { kind: 'done', body: this.#manifest() as never, serverTime: now - (now % 1_000) };
  }

  #resourceVersion(): string {
    const content = JSON.stringify([
      this.status,
      this.isSuspended,
      this.deletedAt,
      this.pendingPropagation,
    ]);
    if (content !== this.#version.content)
      this.#version = { number: this.#version.number + 1, content };
    return String(this.#version.number);
  }

  #manifest(): object {
    const { name, kind, parallelism, completions, backoffLimit, hasFinalizer } = this.workload;
    const template = { metadata: podTemplateMetadata(this.workload) };
    return {
      metadata: {
        namespace: 'default',
        name,
        uid: this.uid,
        resourceVersion: this.#resourceVersion(),
        finalizers: [
          ...(hasFinalizer ? ['example.com/hook'] : []),
          ...(this.pendingPropagation === 'Orphan' ? ['orphan'] : []),
          ...(this.pendingPropagation === 'Foreground' ? ['foregroundDeletion'] : []),
        ],
        ...(this.deletedAt !== undefined && { deletionTimestamp: seconds(this.deletedAt) }),
        ...(kind === 'scheduled' && {
          annotations: { 'batch.kubernetes.io/cronjob-scheduled-timestamp': seconds(0) },
          ownerReferences: [controllerReference('CronJob', 'nightly')],
        }),
      },
      spec: { parallelism, completions, backoffLimit, suspend: this.isSuspended, template },
      status: structuredClone(this.status),
    };
  }
}

export function controllerReference(kind: 'Job' | 'CronJob', name: string): object {
  return { apiVersion: 'batch/v1', kind, name, uid: `uid-${name}`, controller: true };
}
