import type { Lease } from '../../src/protocol/lease.ts';
import { manifestsOf } from '../docs/manifests.ts';
import type { Manifest } from '../helm/manifests.ts';
import type { ClusterAccess } from './access.ts';
import { kubeconfigFile, podOf } from './application.ts';
import type { ApiResponse, Method, RequestOptions } from './client.ts';
import { sharedCluster } from './shared.ts';
import { leasePath, readLease, until } from './helpers.ts';

const GROUP = '/apis/admissionregistration.k8s.io/v1';
const COLLECTIONS: Readonly<Record<string, string>> = {
  ValidatingAdmissionPolicy: `${GROUP}/validatingadmissionpolicies`,
  ValidatingAdmissionPolicyBinding: `${GROUP}/validatingadmissionpolicybindings`,
  MutatingAdmissionPolicy: `${GROUP}/mutatingadmissionpolicies`,
  MutatingAdmissionPolicyBinding: `${GROUP}/mutatingadmissionpolicybindings`,
  ClusterRole: '/apis/rbac.authorization.k8s.io/v1/clusterroles',
};
const RULE = {
  apiGroups: ['coordination.k8s.io'],
  resources: ['leases'],
  verbs: ['get', 'list', 'watch', 'create', 'update', 'patch', 'delete', 'deletecollection'],
};

/** The API server's response to a Lease request. */
export type LeaseResponse = ApiResponse<Lease & { message?: string }>;

/**
 * A Pod in the guarded namespace. Tests send requests with the Pod's token, to act as an attacker or as a user of the
 * library.
 */
export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly principal: string;
  readonly token: string;
  /** Path of a kubeconfig with the Pod's token. */
  readonly kubeconfig: string;
  send(
    method: Method,
    name: string,
    body?: unknown,
    options?: RequestOptions,
  ): Promise<LeaseResponse>;
  /** Sends a merge patch. */
  merge(name: string, change: object): Promise<LeaseResponse>;
}

/** The label that puts a namespace, or one election, under the guard. */
export const ENFORCED = { 'leasehold.dev/guard': 'enforced' } as const;

/**
 * A namespace of the shared cluster that the guard protects. The guard covers either all Leases or only labelled
 * elections. The admission policies are installed as a user would install them. The policies are never removed, because
 * they affect only labelled objects.
 */
export class Guarded implements AsyncDisposable {
  readonly cluster: ClusterAccess;
  readonly namespace: string;

  private constructor(cluster: ClusterAccess, namespace: string) {
    this.cluster = cluster;
    this.namespace = namespace;
  }

  /** @param labelled - whether the guard label is on the whole namespace, or only on Leases that the test labels */
  static async open(labelled: 'namespace' | 'leases' = 'namespace'): Promise<Guarded> {
    const cluster = await sharedCluster();
    return Guarded.install(cluster, await guardDirectories(cluster), labelled);
  }

  /** @param directories - subdirectories of `deploy`, in the order in which a user applies them */
  static async install(
    cluster: ClusterAccess,
    directories: readonly string[],
    labelled: 'namespace' | 'leases' = 'namespace',
  ): Promise<Guarded> {
    await applyGuard(cluster, manifestsOf(...directories.map((name) => `deploy/${name}/*.yaml`)));
    return Guarded.enforce(cluster, await cluster.createNamespace(), labelled);
  }

  /** Puts a namespace under a guard that is already installed. */
  static async enforce(
    cluster: ClusterAccess,
    namespace: string,
    labelled: 'namespace' | 'leases' = 'namespace',
  ): Promise<Guarded> {
    const guarded = new Guarded(cluster, namespace);
    if (labelled === 'namespace') await guarded.label(ENFORCED);
    const probes = labelled === 'namespace' ? [{}, { 'leasehold.dev/role': 'lock' }] : [ENFORCED];
    await guarded.#untilEnforced(probes);
    return guarded;
  }

  /**
   * Creates a Pod with its own token.
   *
   * @param serviceAccount - the default account has only the Lease permissions of an application
   */
  async pod(name: string, serviceAccount = 'app', namespace = this.namespace): Promise<Pod> {
    const { cluster } = this;
    const subject = { kind: 'ServiceAccount', name: serviceAccount, namespace } as const;
    await cluster.grant(namespace, subject, [RULE]);
    const pod = await podOf(cluster, namespace, name, serviceAccount);
    const send: Pod['send'] = (method, lease, body, options) =>
      cluster.request(method, leasePath(namespace, lease).replace('/?', '?'), body, {
        ...options,
        token: pod.token,
      });
    const merge: Pod['merge'] = (lease, change) => send('PATCH', lease, change);
    return { ...pod, name, principal: `pod:${pod.uid}`, send, merge };
  }

  /** Grants the ServiceAccount these verbs on Leases. Some verbs are custom verbs that only the guard checks. */
  async allow(serviceAccount: string, ...verbs: readonly string[]): Promise<void> {
    const { cluster, namespace } = this;
    const subject = { kind: 'ServiceAccount', name: serviceAccount, namespace } as const;
    await cluster.grant(namespace, subject, [{ ...RULE, verbs }]);
  }

  /** Adds labels to a namespace. Default: the guarded namespace. */
  async label(labels: object, namespace = this.namespace): Promise<void> {
    const path = `/api/v1/namespaces/${namespace}`;
    await this.cluster.expect('PATCH', path, { metadata: { labels } });
  }

  /** Creates or patches a Lease as the administrator, who has all permissions, including the guard's custom verbs. */
  force(lease: object, name = ''): Promise<Lease> {
    const method = name === '' ? 'POST' : 'PATCH';
    return this.cluster.expect(method, leasePath(this.namespace, name), lease);
  }

  /** Returns the path of a kubeconfig for a user who authenticates with a client certificate instead of a Pod token. */
  async kubeconfigOf(user: string): Promise<string> {
    const certificate = await this.cluster.clientCertificate(user);
    return kubeconfigFile(this.cluster, `${this.namespace}.user`, certificate);
  }

  read(name: string): Promise<Lease | undefined> {
    return readLease(this.cluster, this.namespace, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.deleteNamespace(this.namespace);
  }

  /** Waits until the guard rejects requests: a new policy takes effect shortly after it is created. */
  async #untilEnforced(probes: readonly Readonly<Record<string, string>>[]): Promise<void> {
    const probe = await this.pod('probe');
    const spec = { holderIdentity: 'probe', leaseDurationSeconds: 1 };
    for (const labels of probes) {
      await until(
        async () => {
          const lease = { metadata: { name: 'probe', labels }, spec };
          const response = await probe.send('POST', '?dryRun=All', lease);
          return response.body.message ?? '';
        },
        (message) => message.includes('leasehold-guard'),
      );
    }
  }
}

/** Returns the subdirectories of `deploy` that a user applies to this cluster, in order. */
export async function guardDirectories(cluster: ClusterAccess): Promise<string[]> {
  const { resources } = await cluster.expect<{ resources: { name: string }[] }>('GET', GROUP);
  const canMark = resources.some(({ name }) => name === 'mutatingadmissionpolicies');
  return ['guard-cache', 'guard', ...(canMark ? ['guard-1.36'] : [])];
}

export async function applyGuard(
  cluster: ClusterAccess,
  manifests: readonly Manifest[],
): Promise<void> {
  // If several manifests define the same object, apply only the last definition. Otherwise a test could run while
  // the API server still enforces an earlier definition.
  const byPath = new Map(
    manifests.map((manifest) => [
      `${COLLECTIONS[manifest.kind] ?? ''}/${manifest.metadata.name}`,
      manifest,
    ]),
  );
  for (const [path, manifest] of byPath) {
    const contentType = 'application/apply-patch+yaml';
    const query = '?fieldManager=test&force=true';
    await cluster.expect('PATCH', path + query, manifest, { contentType });
  }
}
