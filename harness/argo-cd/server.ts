import { randomUUID } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import type { ClusterAccess } from '../cluster/access.ts';
import { defineKinds } from '../cluster/custom-resources.ts';
import { startRedis } from '../databases/redis.ts';
import type { NodeCluster } from '../node/node.ts';
import { SupervisedProcess } from '../process/process.ts';

const NAMESPACE = 'argocd';
const START_TIMEOUT_MS = 180_000;

/** The API path of Argo CD's own resources. */
export const ARGO_PATH = `/apis/argoproj.io/v1alpha1/namespaces/${NAMESPACE}`;

/**
 * Starts Argo CD's repo server, its application controller and their Redis. They run in the network namespace of the
 * control plane, because the controller's metrics listen on all addresses. They trust the cluster's CA.
 *
 * @param program - the path of `argocd`, which contains all components. Its directory must also have `helm`.
 */
export async function startArgoCd(
  program: string,
  { cluster, network, directory: parent }: NodeCluster,
): Promise<AsyncDisposable> {
  await using cleanup = new AsyncDisposableStack();
  const directory = join(parent, 'argo-cd');
  await mkdir(directory);
  await configure(cluster);
  const redis = cleanup.use(await startRedis(network));
  const environment = {
    PATH: [dirname(program), process.env.PATH].join(delimiter),
    HOME: directory,
    TMPDIR: directory,
    SSL_CERT_FILE: join(directory, 'ca.crt'),
    KUBECONFIG: cluster.kubeconfigPath,
    // Makes the destination https://kubernetes.default.svc mean the cluster of KUBECONFIG.
    ARGOCD_FAKE_IN_CLUSTER: 'true',
    ARGOCD_GPG_ENABLED: 'false',
    ARGOCD_ASK_PASS_SOCK: join(directory, 'askpass.sock'),
    ARGOCD_PLUGINSOCKFILEPATH: join(directory, 'plugins'),
  };
  await writeFile(environment.SSL_CERT_FILE, cluster.ca);

  const start = async (name: string, ready: string, flags: readonly string[]): Promise<void> => {
    const variables = Object.entries({ ...environment, ARGOCD_BINARY_NAME: name });
    const logPath = join(directory, `${name}.log`);
    const component = await SupervisedProcess.start({
      command: 'env',
      arguments: [
        '--ignore-environment',
        ...variables.map((variable) => variable.join('=')),
        ...network.prefix,
        ...[program, `--redis=${network.address}:${redis.port}`, ...flags],
      ],
      logPath,
    });
    cleanup.defer(() => component.end());
    const isReady = async (): Promise<boolean> => (await readFile(logPath, 'utf8')).includes(ready);
    await component.waitUntil(isReady, START_TIMEOUT_MS);
  };
  await start('argocd-repo-server', 'is listening on', [
    '--address=127.0.0.1',
    '--metrics-address=127.0.0.1',
    '--disable-tls',
  ]);
  await start('argocd-application-controller', 'informer synced', [
    `--namespace=${NAMESPACE}`,
    '--repo-server=127.0.0.1:8081',
    '--repo-server-plaintext',
    '--commit-server=127.0.0.1:8086',
  ]);
  return cleanup.move();
}

/** Creates empty settings, and the project `default`, which permits everything. The program has no CRDs of its own. */
async function configure(cluster: ClusterAccess): Promise<void> {
  await cluster.createNamespace(NAMESPACE);
  await defineKinds(cluster, 'argoproj.io', 'v1alpha1', ['Application', 'AppProject']);
  const labels = { 'app.kubernetes.io/part-of': 'argocd' };
  const core = `/api/v1/namespaces/${NAMESPACE}`;
  await cluster.expect('POST', `${core}/configmaps`, { metadata: { name: 'argocd-cm', labels } });
  await cluster.expect('POST', `${core}/secrets`, {
    metadata: { name: 'argocd-secret', labels },
    stringData: { 'server.secretkey': randomUUID() },
  });
  await cluster.expect('POST', `${ARGO_PATH}/appprojects`, {
    apiVersion: 'argoproj.io/v1alpha1',
    kind: 'AppProject',
    metadata: { name: 'default' },
    spec: {
      sourceRepos: ['*'],
      destinations: [{ server: '*', namespace: '*' }],
      clusterResourceWhitelist: [{ group: '*', kind: '*' }],
    },
  });
}
