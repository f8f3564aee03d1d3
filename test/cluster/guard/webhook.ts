import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { createServingCertificate } from '../../../harness/cluster/certificates.ts';
import type { Guarded } from '../../../harness/cluster/guarded.ts';
import { leasePath, until } from '../../../harness/cluster/helpers.ts';
import type { Lease } from '../../../src/protocol/lease.ts';

const CONFIGURATIONS = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';

export const WEBHOOK_LABELS = { 'cost-center': '42' };

interface AdmissionReview {
  readonly request: { readonly uid: string; readonly object: Lease };
}

/** Adds the labels, and an annotation that differs in every write, like one that records the last modification. */
function mutate({ request: { uid, object } }: AdmissionReview, added: object): string {
  const { labels, annotations } = object.metadata;
  const operations = Object.entries({
    labels: { ...labels, ...added },
    annotations: { ...annotations, 'example.com/request': uid },
  }).map(([field, value]) => ({ op: 'add', path: `/metadata/${field}`, value }));
  const patch = Buffer.from(JSON.stringify(operations)).toString('base64');
  const response = { uid, allowed: true, patchType: 'JSONPatch', patch };
  return JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response });
}

/**
 * Starts a mutating webhook for the Leases of the namespace, and waits until the API server calls it. It ignores
 * creations, so that every Lease is like one that is older than the webhook.
 */
export async function startWebhook(
  { cluster, namespace }: Guarded,
  labels: object = WEBHOOK_LABELS,
): Promise<AsyncDisposable> {
  const { certificate, key } = await createServingCertificate(cluster.connection.authority);
  const server = createServer({ cert: certificate, key }, (request, response) => {
    json(request).then(
      (review) =>
        response
          .setHeader('content-type', 'application/json')
          .end(mutate(review as AdmissionReview, labels)),
      () => response.destroy(),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const rule = { apiGroups: ['coordination.k8s.io'], apiVersions: ['*'], resources: ['leases'] };
  await cluster.expect('POST', CONFIGURATIONS, {
    metadata: { name: namespace },
    webhooks: [
      {
        name: 'metadata.leasehold.test',
        clientConfig: {
          url: `https://127.0.0.1:${port}`,
          caBundle: Buffer.from(cluster.ca).toString('base64'),
        },
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
        rules: [{ ...rule, operations: ['UPDATE'] }],
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
        timeoutSeconds: 30,
      },
    ],
  });

  const untilActive = async (isActive: boolean): Promise<void> => {
    const probe = leasePath(namespace, 'webhook-probe');
    await cluster.expect('POST', leasePath(namespace), { metadata: { name: 'webhook-probe' } });
    await until(
      () => cluster.expect<Lease>('PATCH', `${probe}?dryRun=All`, {}),
      ({ metadata }) => (metadata.annotations !== undefined) === isActive,
    );
    await cluster.expect('DELETE', probe);
  };
  await untilActive(true);
  return {
    async [Symbol.asyncDispose]() {
      await cluster.expect('DELETE', `${CONFIGURATIONS}/${namespace}`);
      await untilActive(false);
      server.close();
      server.closeAllConnections();
    },
  };
}
