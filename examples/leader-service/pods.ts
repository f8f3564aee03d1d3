import type { ApiServer } from '../../src/testing/index.ts';

const PODS = '/api/v1/namespaces/default/pods';

/** The Pod objects of the example. They exist only in the API server: no kubelet runs them. */
export class Pods {
  readonly #server: ApiServer;

  constructor(server: ApiServer) {
    this.#server = server;
  }

  /** Creates a Pod, and returns the text of a kubeconfig with the token that a kubelet would mount into the Pod. */
  create(name: string): string {
    this.#request('POST', PODS, {
      metadata: { name, labels: { app: 'tickets' } },
      spec: { nodeName: 'here', containers: [{ name: 'main', image: 'example.invalid/tickets' }] },
    });
    const token = this.#server.token({ pod: { namespace: 'default', name } });
    return this.#server.kubeconfig({ token });
  }

  /** Returns the names of the Pods that a Service with this selector would have as endpoints. */
  selected(selector: string): string[] {
    const url = `${PODS}?labelSelector=${encodeURIComponent(selector)}`;
    const { items } = this.#request('GET', url) as { items: { metadata: { name: string } }[] };
    return items.map(({ metadata }) => metadata.name);
  }

  #request(method: string, url: string, body?: object): unknown {
    const { adminToken, handler } = this.#server;
    const headers = { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' };
    const text = body === undefined ? '' : JSON.stringify(body);
    const response = handler.handle({ method, url, headers, body: text });
    if (response.status >= 400 || !('body' in response)) {
      throw new Error(`${method} ${url} failed with ${String(response.status)}`);
    }
    return JSON.parse(response.body);
  }
}
