import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { CoreV1EventList, V1ResourceQuota } from '@kubernetes/client-node';
import { onTestFinished } from 'vitest';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { createServingCertificate } from '../../../harness/cluster/certificates.ts';
import { eventually } from '../../../harness/process/program.ts';
import { LOCK_LABEL } from '../../../src/protocol/pod-lock/request.ts';
import { mapConcurrently } from '../../../src/util/map-concurrently.ts';
import { gatesOf, newPod, podsPath, type Pod, type PodOptions } from '../chart/pod-locks/pods.ts';

const WEBHOOKS = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';

export function locking(lock: string, spec: object = {}): PodOptions {
  return { labels: { [LOCK_LABEL]: lock }, spec };
}

/** The namespace of one team. No Pod gets a node, so deleting a Pod frees its lock at once. */
export class Team {
  readonly cluster: ClusterAccess;
  readonly namespace: string;
  readonly path: string;

  constructor(cluster: ClusterAccess, namespace: string) {
    this.cluster = cluster;
    this.namespace = namespace;
    this.path = `/api/v1/namespaces/${namespace}`;
  }

  async create(name: string, options: PodOptions): Promise<void> {
    const pod = newPod({ ...options, metadata: { name } });
    await this.cluster.expect('POST', podsPath(this.namespace), pod);
  }

  /** Creates the Pods `<prefix>-0`, `<prefix>-1` and so on. */
  async createMany(
    prefix: string,
    count: number,
    optionsOf: (index: number) => PodOptions,
    concurrency = 4,
  ): Promise<void> {
    await mapConcurrently([...Array(count).keys()], concurrency, (index) =>
      this.create(`${prefix}-${index}`, optionsOf(index)),
    );
  }

  async remove(name: string): Promise<void> {
    await this.cluster.expect('DELETE', podsPath(this.namespace, name));
  }

  /** Waits until at least `count` Pods have their locks, and returns their names. */
  holders(count = 1): Promise<string[]> {
    const path = `${podsPath(this.namespace)}?labelSelector=${LOCK_LABEL}`;
    return eventually(`${count} ungated Pods`, async () => {
      const { items } = await this.cluster.expect<{ items: Pod[] }>('GET', path);
      const ungated = items.filter((pod) => gatesOf(pod).length === 0);
      return ungated.length >= count ? ungated.map(({ metadata }) => metadata.name) : undefined;
    });
  }

  async untilUngated(name: string): Promise<void> {
    await eventually(`the ungating of ${name}`, async () => {
      const pod = await this.cluster.expect<Pod>('GET', podsPath(this.namespace, name));
      return gatesOf(pod).length === 0;
    });
  }

  /** Waits for an Event with this reason, and returns its message. */
  event(reason: string, pod?: string): Promise<string> {
    const selector = `reason=${reason}${pod === undefined ? '' : `,involvedObject.name=${pod}`}`;
    return eventually(`an Event with ${selector}`, async () => {
      const path = `${this.path}/events?fieldSelector=${selector}`;
      return (await this.cluster.expect<CoreV1EventList>('GET', path)).items[0]?.message;
    });
  }

  async quota(resource: string, limit: number): Promise<void> {
    const path = `${this.path}/resourcequotas`;
    const spec = { hard: { [resource]: String(limit) } };
    await this.cluster.expect('POST', path, { metadata: { name: 'team' }, spec });
    await eventually('the count of the quota', async () => {
      const { status } = await this.cluster.expect<V1ResourceQuota>('GET', `${path}/team`);
      return status?.used?.[resource] === '0';
    });
  }

  /**
   * Adds an admission webhook for these resources of the namespace, which fails open after 5 s.
   *
   * @returns a function that removes the webhook
   */
  async webhook(resources: string[], behaviour: 'hangs' | 'denies'): Promise<() => Promise<void>> {
    const { cluster, namespace } = this;
    const { certificate, key } = await createServingCertificate(cluster.connection.authority);
    let isCalled = false;
    const server = createServer({ cert: certificate, key }, (request, response) => {
      isCalled = true;
      if (behaviour === 'hangs') return;
      json(request).then(
        (review) => response.setHeader('content-type', 'application/json').end(denial(review)),
        () => response.destroy(),
      );
    });
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const operations = ['CREATE', 'UPDATE'];
    await cluster.expect('POST', WEBHOOKS, {
      metadata: { name: namespace },
      webhooks: [
        {
          name: 'team.leasehold.test',
          clientConfig: { url, caBundle: Buffer.from(cluster.ca).toString('base64') },
          namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
          rules: [{ apiGroups: ['*'], apiVersions: ['*'], resources, operations }],
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          failurePolicy: 'Ignore',
          timeoutSeconds: 5,
        },
      ],
    });
    const probe = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases?dryRun=All`;
    await eventually('the webhook', async () => {
      await cluster.request('POST', probe, { metadata: { name: 'probe' } });
      return isCalled;
    });
    return () => cluster.expect('DELETE', `${WEBHOOKS}/${namespace}`);
  }
}

function denial(review: unknown): string {
  const { request, ...type } = review as { request: { uid: string } };
  const status = { code: 403, message: 'every Lease needs a cost centre' };
  return JSON.stringify({ ...type, response: { uid: request.uid, allowed: false, status } });
}
