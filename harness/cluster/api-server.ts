import { join } from 'node:path';
import { SupervisedProcess } from '../process/process.ts';

const startTimeoutMilliseconds = 180_000;

/** The network namespace of a test node, in which the API server listens. */
export interface ClusterNetwork {
  /** The address at which this host and Pods reach the API server. */
  readonly address: string;
  /** The command prefix that executes a program inside the network namespace. */
  readonly prefix: readonly string[];
}

export interface ApiServerOptions {
  readonly binary: string;
  /** The base name of the log file. */
  readonly name: string;
  /** The directory in which `server.ts` writes the certificates, the keys and the token file. */
  readonly directory: string;
  readonly etcdEndpoint: string;
  readonly port: number;
  readonly network: ClusterNetwork | undefined;
  readonly isReady: () => Promise<boolean>;
  readonly extraArguments: readonly string[];
}

/** A kube-apiserver on a fixed port that can be stopped and started. */
export class ApiServer {
  readonly #options: ApiServerOptions;
  #process: SupervisedProcess | undefined;

  constructor(options: ApiServerOptions) {
    this.#options = options;
  }

  get port(): number {
    return this.#options.port;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  get running(): boolean {
    return this.#process?.running ?? false;
  }

  async start(): Promise<void> {
    if (this.running) {
      return;
    }
    const { binary, network } = this.#options;
    const [command = binary, ...args] = [
      ...(network?.prefix ?? []),
      binary,
      ...apiServerArguments(this.#options),
    ];
    this.#process = await SupervisedProcess.start({
      command,
      arguments: args,
      logPath: join(this.#options.directory, `${this.#options.name}.log`),
      directory: this.#options.directory,
    });
    await this.waitUntilReady();
  }

  async waitUntilReady(): Promise<void> {
    await this.#process?.waitUntil(this.#options.isReady, startTimeoutMilliseconds);
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.signal(signal);
  }

  /** Stops the server as the kubelet does: with SIGTERM, and with SIGKILL after the grace period. */
  async shutDown(gracePeriodMs: number): Promise<void> {
    using _timer = setTimeout(() => this.signal('SIGKILL'), gracePeriodMs);
    await this.#process?.end('SIGTERM');
  }

  async end(): Promise<void> {
    await this.#process?.end();
  }
}

function apiServerArguments(options: ApiServerOptions): string[] {
  const file = (name: string): string => join(options.directory, name);
  return [
    `--etcd-servers=${options.etcdEndpoint}`,
    `--secure-port=${options.port}`,
    `--tls-cert-file=${file('serving.crt')}`,
    `--tls-private-key-file=${file('serving.key')}`,
    `--client-ca-file=${file('authority.crt')}`,
    `--token-auth-file=${file('tokens.csv')}`,
    '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
    `--service-account-key-file=${file('service-account.key')}`,
    `--service-account-signing-key-file=${file('service-account.key')}`,
    '--service-cluster-ip-range=10.96.0.0/24',
    ...(options.network === undefined ? standaloneArguments : withNode(options.network, file)),
    ...options.extraArguments,
  ];
}

const standaloneArguments: readonly string[] = [
  '--bind-address=127.0.0.1',
  '--authorization-mode=RBAC',
  // The endpoint reconciler would keep failing, because a loopback address is not a valid Service endpoint.
  '--endpoint-reconciler-type=none',
];

function withNode(network: ClusterNetwork, file: (name: string) => string): string[] {
  return [
    // Listening on all addresses is safe, because the node has a private network namespace.
    '--bind-address=0.0.0.0',
    `--advertise-address=${network.address}`,
    '--authorization-mode=Node,RBAC',
    '--enable-admission-plugins=NodeRestriction',
    '--allow-privileged',
    `--kubelet-client-certificate=${file('admin.crt')}`,
    `--kubelet-client-key=${file('admin.key')}`,
    `--kubelet-certificate-authority=${file('authority.crt')}`,
    '--kubelet-preferred-address-types=InternalIP',
  ];
}
