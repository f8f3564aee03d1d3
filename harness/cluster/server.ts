import { randomUUID } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterAccess, type ClusterConnection } from './access.ts';
import { ApiServer, type ApiServerOptions, type ClusterNetwork } from './api-server.ts';
import { findBinaries } from './binaries.ts';
import {
  LOOPBACK_NAMES,
  createAuthority,
  createClientCertificate,
  createServingCertificate,
  createTokenKey,
  type KeyType,
} from './certificates.ts';
import { createEtcdMembers, type Etcd } from './etcd.ts';
import { renderKubeconfig } from './kubeconfig.ts';
import { freePort } from '../process/ports.ts';

export interface ClusterOptions {
  /** Default: a free port. */
  readonly port?: number;
  /** Added to the command line of kube-apiserver, such as `--feature-gates=...`. */
  readonly apiServerArguments?: readonly string[];
  /** A network in which Pods can reach the API server. Default: the loopback interface, which Pods cannot reach. */
  readonly network?: ClusterNetwork;
  /** Whether etcd syncs each write to disk, as in production. Default: false, because test data is disposable. */
  readonly isDurable?: boolean;
  /**
   * The key of the serving certificate. Default: `ecdsa`. Measure outages and crowds with `rsa`, as kubeadm uses it: its
   * handshake costs the server about three times as much.
   */
  readonly servingKey?: KeyType;
  /** Default: 1. */
  readonly etcdMembers?: 1 | 3;
  /** The revision at which an etcd of one member starts; default: 1. */
  readonly initialResourceVersion?: bigint | undefined;
}

/**
 * Starts etcd and a kube-apiserver as child processes, which exit when this process exits.
 *
 * @throws ClusterUnavailableError if the binaries are missing and cannot be built.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { initialResourceVersion, isDurable = false, etcdMembers = 1 } = options;
  const binaries = await findBinaries();
  await using cleanup = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-cluster-'));
  cleanup.defer(() => rm(directory, { recursive: true, force: true }));
  const members = await createEtcdMembers(binaries.etcd, directory, isDurable, etcdMembers);
  for (const etcd of members) cleanup.defer(() => etcd.end());
  const port = options.port ?? (await freePort());
  const [connection] = await Promise.all([
    writeState(directory, port, options),
    ...members.map((etcd) =>
      initialResourceVersion === undefined ? etcd.start() : etcd.startAt(initialResourceVersion),
    ),
  ]);
  const cluster: Cluster = new Cluster(connection, directory, members, {
    name: 'kube-apiserver',
    binary: binaries.apiServer,
    directory,
    etcdEndpoint: members.map(({ endpoint }) => endpoint).join(','),
    port,
    network: options.network,
    isReady: async () => isReady(cluster),
    extraArguments: options.apiServerArguments ?? [],
  });
  cleanup.use(cluster);
  await cluster.apiServers[0].start();
  // Startup has succeeded, so cancel the deferred cleanup. `Cluster.stop()` cleans up later.
  cleanup.move();
  return cluster;
}

/** A cluster that this process has started. The cluster is not shared, so tests may inject faults. */
export class Cluster extends ClusterAccess {
  /** Contains all files of the cluster, including its logs. */
  readonly directory: string;
  /** The first member of etcd, and by default the only one. */
  readonly etcd: Etcd;
  readonly etcdMembers: readonly Etcd[];
  /** The first server listens at this cluster's URL. The others come from `addApiServer`. */
  readonly apiServers: [ApiServer, ...ApiServer[]];
  readonly #options: ApiServerOptions;

  constructor(
    connection: ClusterConnection,
    directory: string,
    etcdMembers: readonly [Etcd, ...Etcd[]],
    options: ApiServerOptions,
  ) {
    super(connection);
    this.directory = directory;
    this.etcd = etcdMembers[0];
    this.etcdMembers = etcdMembers;
    this.#options = options;
    this.apiServers = [new ApiServer(options)];
  }

  /** Starts another API server on the same etcd and on a separate port, as in a highly available control plane. */
  async addApiServer(): Promise<ApiServer> {
    const port = await freePort();
    const { hostname } = new URL(this.url);
    const url = `https://${hostname}:${port}`;
    const access = new ClusterAccess({ ...this.connection, url });
    const server = new ApiServer({
      ...this.#options,
      port,
      name: `kube-apiserver-${this.apiServers.length + 1}`,
      isReady: async () => isReady(access),
    });
    this.apiServers.push(server);
    await server.start();
    return server;
  }

  /** Resolves when all running API servers are ready. They are not ready while etcd is down. */
  async untilReady(): Promise<void> {
    const running = this.apiServers.filter((server) => server.running);
    await Promise.all(running.map((server) => server.waitUntilReady()));
  }

  /** Stops all processes and removes the cluster's files. */
  async stop(): Promise<void> {
    this.close();
    await Promise.all([...this.apiServers, ...this.etcdMembers].map((one) => one.end()));
    await rm(this.directory, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

async function isReady(access: ClusterAccess): Promise<boolean> {
  try {
    const options = { timeoutMilliseconds: 2000 };
    return (await access.request('GET', '/readyz', undefined, options)).status === 200;
  } catch {
    return false;
  }
}

/** Writes the files that the API server and its clients read. */
async function writeState(
  directory: string,
  port: number,
  { network, servingKey }: ClusterOptions,
): Promise<ClusterConnection> {
  const authority = await createAuthority();
  const [serving, adminCertificate, tokenKey] = await Promise.all([
    createServingCertificate(authority, servingNames(network), servingKey),
    createClientCertificate(authority, 'admin', ['system:masters']),
    createTokenKey(),
  ]);
  const connection: ClusterConnection = {
    url: `https://${network?.address ?? '127.0.0.1'}:${port}`,
    authority,
    adminToken: randomUUID(),
    adminCertificate,
    kubeconfigPath: join(directory, 'kubeconfig'),
    tokenKubeconfigPath: join(directory, 'token.kubeconfig'),
  };
  const { url, adminToken } = connection;
  const files: Record<string, string> = {
    'authority.crt': authority.certificate,
    'serving.crt': serving.certificate,
    'serving.key': serving.key,
    'admin.crt': adminCertificate.certificate,
    'admin.key': adminCertificate.key,
    'service-account.key': tokenKey,
    'tokens.csv': `${adminToken},admin,admin,"system:masters"\n`,
    kubeconfig: renderKubeconfig(url, authority.certificate, adminCertificate),
    'token.kubeconfig': renderKubeconfig(url, authority.certificate, { token: adminToken }),
    'connection.json': JSON.stringify(connection),
  };
  await Promise.all(
    Object.entries(files).map(([name, text]) =>
      writeFile(join(directory, name), text, { mode: 0o600 }),
    ),
  );
  return connection;
}

function servingNames(network: ClusterNetwork | undefined): readonly [string, ...string[]] {
  if (network === undefined) return LOOPBACK_NAMES;
  // 10.96.0.1 is the address of the `kubernetes` Service: the first one in --service-cluster-ip-range.
  return [...LOOPBACK_NAMES, network.address, '10.96.0.1', 'kubernetes.default.svc'];
}
