import { readFileSync } from 'node:fs';
import type { AgentOptions } from 'node:https';
import { builtins } from '../../util/builtins.ts';
import type { Clock } from '../../util/clock.ts';
import { LeaseholdError, unlessThrown } from '../../util/errors.ts';
import type { ClusterAccess } from '../transport/sockets.ts';
import { reread } from './reread.ts';

const DIRECTORY = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Matches the in-cluster DNS names of the API server. */
const SERVICE_NAME = /^kubernetes\.default(\.svc(\.cluster\.local)?)?$/;

export interface PodAccess extends Omit<ClusterAccess, 'namespace'> {
  /** Undefined if the token's volume has no file `namespace`. */
  readonly namespace: string | undefined;
}

/** Whether this process runs in a Pod with a service account. */
export function isInCluster(env: NodeJS.ProcessEnv, directory = DIRECTORY): boolean {
  return ownServer(env) !== undefined && read(`${directory}/token`) !== undefined;
}

/**
 * Whether `server` is the API server of this Pod's own cluster. Only the address is compared. Returns false if a proxy
 * is used, because the same address may then lead to another cluster.
 */
export function isOwnCluster(
  env: NodeJS.ProcessEnv,
  { server, agent }: Pick<ClusterAccess, 'server' | 'agent'>,
): boolean {
  const own = ownServer(env);
  if (own === undefined || agent) return false;
  const { host, hostname } = new URL(server);
  return host === new URL(own).host || SERVICE_NAME.test(hostname);
}

/**
 * Returns the in-cluster configuration, which uses the Pod's service account. It needs only a token file, a CA and two
 * environment variables, so no Kubernetes library is loaded. Proxy variables are ignored, because Pods reach the API
 * server directly.
 *
 * @throws LeaseholdError `CONFIGURATION` if the token or a variable is missing
 */
export function inClusterAccess(
  env: NodeJS.ProcessEnv,
  clock: Clock,
  directory = DIRECTORY,
): PodAccess {
  const server = ownServer(env);
  if (server === undefined) throw missing('KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT');
  const needed = (name: string): string => {
    const file = `${directory}/${name}`;
    const text = read(file)?.trim();
    if (!text) throw missing(file);
    return text;
  };
  // Without a ca.crt, fall back to the default CAs, as client-go does.
  const tls = reread<AgentOptions>(clock, () => ({ ca: needed('ca.crt') }), {});
  const token = reread(clock, () => needed('token'));
  const namespace = read(`${directory}/namespace`)?.trim();
  return {
    server,
    namespace: namespace || undefined,
    source: `the service account of this Pod${tls().ca ? '' : ' (it has no ca.crt)'}`,
    get tls() {
      return tls();
    },
    authorization: (refused) => `Bearer ${token(refused)}`,
  };
}

function missing(what: string): LeaseholdError {
  return new LeaseholdError(
    'CONFIGURATION',
    `there is no service account of a Pod to use: ${what} is missing or empty`,
  );
}

/**
 * The API server's address, from the environment variables that the kubelet sets in every container. Undefined outside
 * of a Pod.
 */
function ownServer(env: NodeJS.ProcessEnv): string | undefined {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = env;
  return host && port
    ? `https://${builtins.net.isIPv6(host) ? `[${host}]` : host}:${port}`
    : undefined;
}

function read(file: string): string | undefined {
  return unlessThrown(() => readFileSync(file, 'utf8'));
}
