import { randomUUID } from 'node:crypto';
import { createClientCertificate, type KeyPair } from './certificates.ts';
import { ApiClient, ApiRequestError, type Method } from './client.ts';
import { type KubeconfigUser, renderKubeconfig } from './kubeconfig.ts';
import { RequestCounts } from './metrics.ts';
import { grant, type PolicyRule, type Subject } from './objects.ts';

// The collections to empty when a namespace is deleted. A fixed list is faster than API discovery.
const CONTENTS = [
  '/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases',
  '/api/v1/namespaces/{namespace}/pods',
  '/api/v1/namespaces/{namespace}/configmaps',
  '/api/v1/namespaces/{namespace}/serviceaccounts',
  '/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/rolebindings',
  '/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/roles',
];

/**
 * The API server deletes the objects of a collection one by one, and ends a request after 60 s. Under load, that is too
 * short for a few hundred objects.
 */
export const DELETE_PAGE_SIZE = 50;

/** Everything that another process needs to use a running cluster. Serializable as JSON. */
export interface ClusterConnection {
  readonly url: string;
  /** The CA, with its private key. It signs the serving certificate and the client certificates. */
  readonly authority: KeyPair;
  readonly adminToken: string;
  /** The admin's client certificate. Undefined on the embedded API server. */
  readonly adminCertificate?: KeyPair;
  /** Path of an admin kubeconfig that uses a client certificate. */
  readonly kubeconfigPath: string;
  /** Path of an admin kubeconfig that uses a token. */
  readonly tokenKubeconfigPath: string;
}

/** Access to a running cluster from any process. Cannot start or stop the cluster. */
export class ClusterAccess extends ApiClient {
  readonly connection: ClusterConnection;

  constructor(connection: ClusterConnection) {
    super(connection.url, connection.authority.certificate, connection.adminToken);
    this.connection = connection;
  }

  get url(): string {
    return this.connection.url;
  }

  /** The CA certificate of the API server, in PEM format. */
  get ca(): string {
    return this.connection.authority.certificate;
  }

  get adminToken(): string {
    return this.connection.adminToken;
  }

  get kubeconfigPath(): string {
    return this.connection.kubeconfigPath;
  }

  get tokenKubeconfigPath(): string {
    return this.connection.tokenKubeconfigPath;
  }

  /**
   * Returns the text of a kubeconfig. The default user is the admin, who uses a client certificate if the cluster
   * provides one.
   */
  kubeconfig(user = this.#admin()): string {
    return renderKubeconfig(this.url, this.ca, user);
  }

  async clientCertificate(user: string): Promise<KeyPair> {
    return createClientCertificate(this.connection.authority, user, []);
  }

  /** The text of /metrics. */
  async metrics(): Promise<string> {
    return this.expect<string>('GET', '/metrics');
  }

  /**
   * Counts the requests that the server has handled since it started. The server counts a request shortly after the
   * response, and counts a watch only when the watch ends. Callers should therefore poll until they see the expected
   * number.
   */
  async countRequests(): Promise<RequestCounts> {
    return RequestCounts.parse(await this.metrics());
  }

  /** Creates a namespace, with a random name by default, and returns its name. */
  async createNamespace(name = `test-${randomUUID().slice(0, 8)}`): Promise<string> {
    await this.expect('POST', '/api/v1/namespaces', { metadata: { name } });
    return name;
  }

  /**
   * Deletes a namespace and its contents. No namespace controller runs here, so this method empties the namespace and
   * then removes the finalizer. The embedded API server performs both steps by itself.
   */
  async deleteNamespace(name: string): Promise<void> {
    const path = `/api/v1/namespaces/${name}`;
    await this.expect('DELETE', path);
    for (const collection of CONTENTS) {
      await this.#deleteCollection(collection.replace('{namespace}', name));
    }
    const namespace = await this.request<object>('GET', path);
    if (namespace.status === 404) return;
    const body = { ...namespace.body, spec: { finalizers: [] } };
    await this.#expectOneOf([200, 404], 'PUT', `${path}/finalize`, body);
  }

  /**
   * Creates a Pod, and also its ServiceAccount if the account does not exist. The Pod has a node name, but no kubelet
   * runs, so the Pod stays Pending forever.
   */
  async createPod(
    namespace: string,
    name: string,
    serviceAccountName: string,
  ): Promise<{ readonly uid: string }> {
    const path = `/api/v1/namespaces/${namespace}`;
    const account = { metadata: { name: serviceAccountName } };
    await this.#expectOneOf([201, 409], 'POST', `${path}/serviceaccounts`, account);
    const containers = [{ name: 'main', image: 'example.invalid/none' }];
    const { metadata } = await this.expect<{ metadata: { uid: string } }>('POST', `${path}/pods`, {
      metadata: { name },
      spec: { nodeName: 'test-node', serviceAccountName, containers },
    });
    return { uid: metadata.uid };
  }

  /** Returns a ServiceAccount token that is bound to the Pod, like the token that the kubelet mounts. */
  async podToken(namespace: string, serviceAccount: string, podName: string): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${serviceAccount}/token`;
    const { status } = await this.expect<{ status: { token: string } }>('POST', path, {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: {
        audiences: [],
        expirationSeconds: 3607,
        boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: podName },
      },
    });
    return status.token;
  }

  /**
   * Grants RBAC permissions in a namespace, and resolves once they are effective. Does nothing on the embedded API
   * server, which allows everything.
   */
  async grant(namespace: string, subject: Subject, rules: readonly PolicyRule[]): Promise<void> {
    if (this.connection.adminCertificate) await grant(this, namespace, subject, rules);
  }

  #admin(): KubeconfigUser {
    return this.connection.adminCertificate ?? { token: this.adminToken };
  }

  async #deleteCollection(collection: string): Promise<void> {
    // No kubelet runs here to confirm that a Pod has stopped, so Pods are only removed if the grace period is 0.
    const path = `${collection}?gracePeriodSeconds=0&limit=${DELETE_PAGE_SIZE}`;
    let token = '';
    do {
      const page = await this.#expectOneOf([200, 404], 'DELETE', `${path}&continue=${token}`);
      token = (page as { metadata?: { continue?: string } }).metadata?.continue ?? '';
    } while (token !== '');
  }

  async #expectOneOf(
    statuses: readonly number[],
    method: Method,
    path: string,
    sent?: unknown,
  ): Promise<unknown> {
    const { status, body } = await this.request(method, path, sent);
    if (!statuses.includes(status)) throw new ApiRequestError(`${method} ${path}`, status, body);
    return body;
  }

  /** Closes the connections of this process to the cluster. */
  close(): void {
    this.closeConnections();
  }
}
