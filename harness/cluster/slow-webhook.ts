import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from './access.ts';
import { createServingCertificate } from './certificates.ts';

const CONFIGURATIONS = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';

interface AdmissionReview {
  readonly request: { readonly uid: string; readonly namespace: string };
}

/**
 * An admission webhook that delays writes of Leases. The API server does not store a write whose client gives up
 * meanwhile. Use it on a cluster of your own, because it stays registered.
 */
export class SlowWebhook implements Disposable {
  /** By namespace: returns the delay of the next write, in milliseconds. */
  readonly delays = new Map<string, () => number>();
  readonly #server: Server;

  private constructor(server: Server) {
    this.#server = server;
    server.on('request', (request, response) => {
      json(request)
        .then((review) => this.#admit(review as AdmissionReview))
        .then(
          (review) => response.setHeader('content-type', 'application/json').end(review),
          () => response.destroy(),
        );
    });
  }

  static async start(cluster: ClusterAccess): Promise<SlowWebhook> {
    const { certificate, key } = await createServingCertificate(cluster.connection.authority);
    const server = createServer({ cert: certificate, key });
    const webhook = new SlowWebhook(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    await cluster.expect('POST', CONFIGURATIONS, {
      metadata: { name: 'slow' },
      webhooks: [
        {
          name: 'slow.leasehold.test',
          clientConfig: {
            url: `https://127.0.0.1:${port}`,
            caBundle: Buffer.from(cluster.ca).toString('base64'),
          },
          rules: [
            {
              apiGroups: ['coordination.k8s.io'],
              apiVersions: ['*'],
              resources: ['leases'],
              operations: ['*'],
            },
          ],
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          timeoutSeconds: 30,
        },
      ],
    });
    return webhook;
  }

  async #admit({ request: { uid, namespace } }: AdmissionReview): Promise<string> {
    await sleep(this.delays.get(namespace)?.() ?? 0, undefined, { ref: false });
    const response = { uid, allowed: true };
    return JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response });
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
