import type { Outcome } from '../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { intercept, type TestOperator } from '../operator/operator-world.ts';
import { GATE } from './pod-lock-world.ts';
import { PodRemedyWorld } from './pod-remedy-world.ts';
import { must } from '../support/world/helpers.ts';

interface Job {
  readonly metadata: { name: string; namespace: string; uid: string; resourceVersion: string };
  readonly spec: { parallelism?: number; suspend?: boolean };
  status: { conditions: { type: string; status: string; reason?: string; message?: string }[] };
  /** The annotations of its Pods, without the prefix `leasehold.dev/`. */
  readonly options: Record<string, string>;
}

export const SCOPE = { scope: 'job' };

export function templateMetadata(options: Job['options'], lock = 'database'): object {
  const annotations = Object.entries(options).map(
    ([key, value]) => [`leasehold.dev/${key}`, value] as const,
  );
  return {
    labels: { 'leasehold.dev/lock': lock },
    annotations: Object.fromEntries(annotations),
  };
}

export function refused(status: number, reason: string): Outcome<never> {
  return { kind: 'refused', status, reason, message: reason, causes: [], retryAfter: undefined };
}

/** Serves Jobs, which the embedded API server does not store. The test acts as the Job controller. */
export class JobLockWorld extends PodRemedyWorld {
  readonly jobs = new Map<string, Job>();
  /** Further scheduling gates of new Pods. */
  readonly otherGates: object[] = [];
  /** The lock of a Job's Pods, by the Job's name. The default is `database`. */
  readonly lockOfJob = new Map<string, string>();
  #version = 0;

  override async operate(): Promise<TestOperator> {
    const operator = this.standby();
    operator.lead();
    await this.idle();
    return operator;
  }

  standby(): TestOperator {
    const operator = this.operator({ podLocks: true, jobLocks: true });
    intercept(operator.requests, (request, send) =>
      request.path.startsWith('/apis/batch/') ? Promise.resolve(this.#serve(request)) : send(),
    );
    return operator;
  }

  job(name: string, options: Job['options'] = SCOPE, spec: Job['spec'] = {}, more = {}): Job {
    const resourceVersion = String((this.#version += 1));
    const metadata = {
      name,
      namespace: 'default',
      uid: `uid-${resourceVersion}`,
      resourceVersion,
      ...more,
    };
    const job = {
      metadata,
      spec: {
        ...spec,
        template: { metadata: templateMetadata(options, this.lockOfJob.get(name)) },
      },
      status: { conditions: [] },
      options,
    };
    this.jobs.set(name, job);
    return job;
  }

  /** Creates gated Pods. Their names have the form `<Job>-<suffix>`. */
  async podsOfJobs(...names: string[]): Promise<void> {
    for (const name of names) {
      const { metadata: job, options } = must(this.jobs.get(name.replace(/-[^-]*$/, '')));
      const metadata = {
        name,
        ...templateMetadata(options, this.lockOfJob.get(job.name)),
        ownerReferences: [
          { apiVersion: 'batch/v1', kind: 'Job', name: job.name, uid: job.uid, controller: true },
        ],
      };
      const spec = {
        schedulingGates: [GATE, ...this.otherGates],
        containers: [{ name: 'main', image: 'x' }],
      };
      await this.request({
        method: 'POST',
        path: `/api/v1/namespaces/${job.namespace}/pods`,
        body: { metadata, spec },
      });
    }
    await this.idle();
  }

  async runAndFail(name: string): Promise<void> {
    await this.start(name);
    await this.exit(name, 'Failed');
  }

  finish(name: string, type = 'Complete'): void {
    must(this.jobs.get(name)).status.conditions.push({ type, status: 'True' });
  }

  conditionsOf(name: string): string[] {
    return must(this.jobs.get(name)).status.conditions.map(({ type }) => type);
  }

  #serve({ method, path, body }: KubeRequest): Outcome<never> {
    const name = path.split('/')[7] ?? '';
    const job = this.jobs.get(name);
    if (!job) return refused(404, 'NotFound');
    const {
      metadata,
      preconditions = metadata,
      status,
    } = (body ?? {}) as Partial<Job> & { preconditions?: Job['metadata'] };
    const { resourceVersion } = job.metadata;
    if ((preconditions?.resourceVersion ?? resourceVersion) !== resourceVersion)
      return refused(409, 'Conflict');
    if (method === 'DELETE') this.jobs.delete(name);
    if (status) {
      job.status = status;
      job.metadata.resourceVersion = String((this.#version += 1));
    }
    return { kind: 'done', body: structuredClone(job) as never, serverTime: wallTimeOf(this.time) };
  }
}
