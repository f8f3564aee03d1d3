import type { Outcome } from '../../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../../src/kube/transport/requests.ts';
import { refused, templateMetadata } from '../../../standalone/pod-locks/job-lock-world.ts';

/** The owner's uid equals its name. */
export function ownerReferences(kind: 'Job' | 'CronJob', name: string): object[] {
  return [{ apiVersion: 'batch/v1', kind, name, uid: name, controller: true }];
}

/** Serves Jobs in a simulated cluster. Until it is deleted, each name is an active run of the CronJob `backup`. */
export class TestJobs {
  readonly #deleted = new Set<string>();
  readonly #statuses = new Map<string, unknown>();

  serve({ method, path, body }: KubeRequest, serverTime: number): Outcome<never> {
    const [, namespace, name = ''] = /([^/]+)\/jobs\/([^/]+)/.exec(path) ?? [];
    if (this.#deleted.has(name)) return refused(404, 'NotFound');
    if (method === 'DELETE') this.#deleted.add(name);
    if (method === 'PATCH') this.#statuses.set(name, (body as { status: unknown }).status);
    const metadata = {
      namespace,
      name,
      uid: name,
      annotations: { 'batch.kubernetes.io/cronjob-scheduled-timestamp': 'now' },
      ownerReferences: ownerReferences('CronJob', 'backup'),
    };
    const template = { metadata: templateMetadata({ 'max-wait': '0s', 'on-timeout': 'skip' }) };
    const job = { metadata, spec: { template }, status: this.#statuses.get(name) };
    return { kind: 'done', body: job as never, serverTime };
  }
}
