import type { AgentOptions } from 'node:https';
import { createSecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../util/clock.ts';
import { textOf } from '../../util/errors.ts';
import type { ClusterAccess } from '../transport/sockets.ts';
import {
  credentialsOf,
  cachedCredentials,
  type Certificate,
  type Credentials,
} from './credentials.ts';
import { environmentProxy } from './environment-proxy.ts';
import { isOwnCluster } from './in-cluster.ts';
import type { KubeconfigContext, KubeconfigLoader } from './kubeconfig-context.ts';
import { pem, isFields, configError, text, texts, type Fields } from './kubeconfig-fields.ts';
import { readKubeconfig, type KubeconfigOverrides } from './kubeconfig-file.ts';
import type { KubeConfigLike } from './kubeconfig-like.ts';
import { objectLoader } from './kubeconfig-object.ts';
import { parseProxy, proxySettings, type Proxy } from './proxy.ts';
import { reread } from './reread.ts';

export interface KubeconfigChoice extends KubeconfigOverrides {
  readonly kubeconfig: string | KubeConfigLike | undefined;
  readonly context: string | undefined;
}

/**
 * Builds the API server address, TLS settings and credentials from a kubeconfig, as kubectl does. After a 401 or a
 * plugin failure, the kubeconfig is reloaded in case it has new credentials. A `KubeConfig` object is reloaded before
 * each request.
 *
 * @throws LeaseholdError `CONFIGURATION` if there is no kubeconfig, or it cannot be read
 */
export async function kubeconfigAccess(
  choice: KubeconfigChoice,
  clock: Clock,
): Promise<ClusterAccess> {
  const loader = loaderOf(choice);
  const credentialsFor = async (of: KubeconfigContext): Promise<Credentials> => {
    const external = isPlainHttp(of) ? undefined : loader.credentialSource?.(of, clock);
    return external ? cachedCredentials(external, clock) : credentialsOf(of, clock);
  };
  let config = withoutInsecureCredentials(loader.load(choice.context));
  const { source, context, cluster, namespace = 'default' } = config;
  const { server } = cluster;
  if (!URL.canParse(server) || !/^https?:/.test(server)) {
    throw configError(source, `server ${server} is not an http or https address`);
  }
  let credentials = await credentialsFor(config);
  // Obtain credentials now, so that a broken plugin fails at startup instead of at the first request.
  await credentials.authorization(false);
  const tls = reread(clock, () => tlsOf(config, credentials.certificate));
  const reloadIfChanged = (): KubeconfigContext | undefined => {
    try {
      const now = withoutInsecureCredentials(loader.load(context));
      // Ignore the reloaded kubeconfig if it names another API server. The credentials for that server must not be sent
      // to the original server.
      const isAnother = now.cluster.server !== server;
      return isAnother || isDeepStrictEqual(now, config) ? undefined : now;
    } catch {
      // Keep the current configuration: another process may be in the middle of writing the kubeconfig.
      return undefined;
    }
  };
  /**
   * The reloaded kubeconfig. It replaces the current kubeconfig only after its credentials have been obtained
   * successfully.
   */
  let next: { config: KubeconfigContext; credentials: Promise<Credentials> } | undefined;
  const replace = async (now: KubeconfigContext): Promise<void> => {
    if (!next || !isDeepStrictEqual(now, next.config)) {
      next = { config: now, credentials: credentialsFor(now) };
    }
    const given = await next.credentials.catch((error: unknown) => {
      // Do not cache the failure: a file that the kubeconfig refers to may not exist yet.
      next = undefined;
      throw error;
    });
    await given.authorization(false);
    credentials = given;
    config = now;
  };
  /** Whether the last call of a plugin failed. */
  let hasFailed = false;
  return {
    server,
    namespace,
    source: `${source}, context ${context}`,
    get tls() {
      return tls();
    },
    get headers() {
      return impersonation(config.impersonation);
    },
    ...proxySettings(proxyOf(config, loader), server),
    async authorization(refused) {
      const { certificate } = credentials;
      const now = refused || hasFailed || loader.isInMemory ? reloadIfChanged() : undefined;
      if (now) await replace(now);
      let header: string | undefined;
      try {
        header = await credentials.authorization(refused && !now);
        hasFailed = false;
      } catch (error) {
        hasFailed = true;
        throw error;
      }
      // Reload the TLS settings if they may have changed. A 401 can also mean that the client certificate was rejected.
      if (refused || now || credentials.certificate !== certificate) tls(true);
      return header;
    },
    onAccepted: () => credentials.onAccepted?.(),
  };
}

function loaderOf({ kubeconfig, ...overrides }: KubeconfigChoice): KubeconfigLoader {
  if (kubeconfig !== undefined && typeof kubeconfig !== 'string') return objectLoader(kubeconfig);
  return { isInMemory: false, load: (context) => readKubeconfig(kubeconfig, context, overrides) };
}

function isPlainHttp({ cluster }: KubeconfigContext): boolean {
  return cluster.server.startsWith('http:');
}

/**
 * Drops the credentials if the server uses plain HTTP, so that they are never sent unencrypted. kubectl does the same.
 */
function withoutInsecureCredentials(config: KubeconfigContext): KubeconfigContext {
  return isPlainHttp(config) ? { ...config, user: { name: config.user.name } } : config;
}

function proxyOf(
  { source, cluster }: KubeconfigContext,
  loader: KubeconfigLoader,
): Proxy | undefined {
  const { server, proxyUrl: named } = cluster;
  if (named === undefined) {
    // A `KubeConfig` from `loadFromCluster()` points to the in-cluster API server, so bypass any proxy for it.
    const isDirect = loader.isInMemory && isOwnCluster(process.env, { server });
    return isDirect ? undefined : environmentProxy(process.env, server);
  }
  const proxy = parseProxy(named, 'the kubeconfig');
  if (!proxy) {
    throw configError(source, 'proxy-url is not the address of an http, https or socks5 proxy');
  }
  return proxy;
}

/**
 * Builds the TLS settings of a kubeconfig context.
 *
 * @param given - the client certificate from a plugin, which overrides the certificate in the kubeconfig
 * @throws LeaseholdError `CONFIGURATION` if a file or its content cannot be read
 */
function tlsOf({ source, cluster, user }: KubeconfigContext, given: Certificate): AgentOptions {
  const options: AgentOptions = {};
  const ca = pem(source, 'certificate-authority', cluster.caData, cluster.caFile);
  const cert = given.cert ?? pem(source, 'client-certificate', user.certData, user.certFile);
  const key = given.key ?? pem(source, 'client-key', user.keyData, user.keyFile);
  const servername = cluster.tlsServerName;
  if (ca) options.ca = ca;
  if (cert) options.cert = cert;
  if (key) options.key = key;
  if (servername !== undefined) options.servername = servername;
  if (cluster.skipTLSVerify) options.rejectUnauthorized = false;
  if (ca && !cluster.skipTLSVerify && !ca.includes('-----BEGIN')) {
    throw configError(source, 'certificate-authority has no certificate in PEM format');
  }
  try {
    // Parse the certificates now, so that invalid ones fail here instead of at the first request.
    createSecureContext({ ca, cert, key });
  } catch (error) {
    throw configError(
      source,
      `the client certificate or its key cannot be used: ${textOf(error)}`,
      error,
    );
  }
  return options;
}

/** Returns the impersonation headers. */
export function impersonation(user: Fields): Record<string, string | string[]> {
  const headers: Record<string, string | string[]> = {};
  const name = text(user, 'as');
  const uid = text(user, 'as-uid');
  const groups = texts(user['as-groups']);
  if (name !== undefined) headers['impersonate-user'] = utf8Header(name);
  if (uid !== undefined) headers['impersonate-uid'] = utf8Header(uid);
  if (groups.length > 0) headers['impersonate-group'] = groups.map(utf8Header);
  const extra = user['as-user-extra'];
  for (const [key, values] of Object.entries(isFields(extra) ? extra : {})) {
    headers[`impersonate-extra-${encodeURIComponent(key).toLowerCase()}`] =
      texts(values).map(utf8Header);
  }
  return headers;
}

/**
 * Encodes a header value as UTF-8, which the API server expects. Node sends each character of a header as one byte, so
 * the result has one character per UTF-8 byte.
 */
function utf8Header(value: string): string {
  return Buffer.from(value).toString('latin1');
}
