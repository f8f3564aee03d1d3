import { readFile } from 'node:fs/promises';
import { KubeConfig } from '@kubernetes/client-node';
import { ApiClient } from '../cluster/client.ts';

/** The environment variable with the path of a file that describes the test cluster. `npm run e2e` writes the file. */
export const surroundingsVariable = 'LEASEHOLD_E2E';

/** Describes the cluster on which the end-to-end suite runs. Serializable as JSON. */
export interface E2eEnvironment {
  /** Path of an admin kubeconfig. */
  readonly kubeconfig: string;
  readonly kubectl: string;
  /** The path of Helm. Default: the pinned version, built with Go. */
  readonly helm?: string;
  /** The leasehold image. It must be present on the nodes or in a reachable registry. */
  readonly image: string;
  /** An image with Python. It must be present on the nodes or in a reachable registry. */
  readonly python: string;
  /** An image with the test programs for the Python, Go and Java clients. Only the local test node has it. */
  readonly clients?: string;
  /** Set only for the local node, whose kubelet and log files the tests can access directly. */
  readonly node?: {
    /** The PIDs that must all receive SIGSTOP to freeze the kubelet, and SIGCONT to resume it. */
    readonly kubelet: readonly number[];
    readonly podLogs: string;
    /** The files of `image` and `clients`, for tests that start their own nodes. */
    readonly archives: readonly string[];
  };
}

export async function surroundings(): Promise<E2eEnvironment> {
  const path = process.env[surroundingsVariable];
  if (path === undefined) {
    throw new Error('this suite needs a cluster with nodes: run it by npm run e2e');
  }
  return JSON.parse(await readFile(path, 'utf8')) as E2eEnvironment;
}

/** Creates a client with the kubeconfig's credentials, which may be a token or a client certificate. */
export async function clientOf(kubeconfig: string): Promise<ApiClient> {
  const config = new KubeConfig();
  config.loadFromFile(kubeconfig);
  const server = config.getCurrentCluster()?.server;
  if (server === undefined) throw new Error(`${kubeconfig} has no current context`);
  const options: { cert?: string; key?: string; ca?: string; headers?: Record<string, string> } =
    {};
  await config.applyToHTTPSOptions(options);
  const { cert = '', key = '', ca = '', headers = {} } = options;
  const token = headers.Authorization?.replace('Bearer ', '');
  // Strip a trailing slash from the server URL, because every request path starts with one.
  return new ApiClient(server.replace(/\/+$/, ''), ca, token ?? { certificate: cert, key });
}
