import type { Cluster, User } from '@kubernetes/client-node';
import { invalid } from '../../util/errors.ts';
import { isObject } from '../../util/json-fields.ts';
import { clientNodeCredentials } from './client-node-credentials.ts';
import type { KubeconfigContext, KubeconfigLoader } from './kubeconfig-context.ts';
import { configError, text } from './kubeconfig-fields.ts';
import type { KubeConfigLike } from './kubeconfig-like.ts';

const SOURCE = 'the KubeConfig object';
const GETTERS = ['getCurrentContext', 'getContexts', 'getContextObject', 'getCluster', 'getUser'];

/**
 * Returns a loader for a `KubeConfig` object that the application has passed. The loader obtains credentials through
 * that object. It therefore uses the object's custom authenticators, exec plugin policy and cached logins.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT` if the value is not a `KubeConfig`
 */
export function objectLoader(object: KubeConfigLike): KubeconfigLoader {
  if (!isKubeConfig(object)) {
    throw invalid(
      'kubeconfig must be the path of a file, or a KubeConfig of @kubernetes/client-node',
    );
  }
  return {
    isInMemory: true,
    load: (context) => readContext(object, context),
    credentialSource: (config, clock) =>
      config.user.tokenFile === undefined
        ? clientNodeCredentials(config, object, clock)
        : undefined,
  };
}

function isKubeConfig(value: unknown): boolean {
  const has = (method: string): boolean => isObject(value) && typeof value[method] === 'function';
  return GETTERS.every(has) && (has('applyToHTTPSOptions') || has('applytoHTTPSOptions'));
}

function readContext(object: KubeConfigLike, chosen: string | undefined): KubeconfigContext {
  const name = chosen ?? object.getCurrentContext();
  if (!name) {
    throw configError(SOURCE, 'has no current context: load it first, as with loadFromDefault()');
  }
  const context = object.getContextObject(name);
  if (!context) {
    const names = object.getContexts().map((one) => one.name);
    throw configError(
      SOURCE,
      `has no context named ${name}; available contexts: ${names.join(', ') || 'none'}`,
    );
  }
  const cluster = object.getCluster(context.cluster) as Cluster | null;
  if (!cluster?.server) throw configError(SOURCE, `context ${name} has no cluster with a server`);
  const found: User | null = context.user ? object.getUser(context.user) : { name: 'anonymous' };
  if (!found) {
    throw configError(
      SOURCE,
      `context ${name} names the user ${context.user}, which is not defined`,
    );
  }
  const { impersonateUser, ...user } = withoutUnused(found);
  const tokenFile = tokenFileOf(user);
  return {
    source: SOURCE,
    context: name,
    // `loadFromCluster` does not trim the namespace file.
    namespace: context.namespace?.trim() || undefined,
    cluster: withoutUnused(cluster),
    user: tokenFile === undefined ? user : { ...user, authProvider: undefined, tokenFile },
    impersonation: { as: impersonateUser },
  };
}

/**
 * Copies a cluster or user, without the fields that client-node ignores. client-node ignores empty fields. It also
 * ignores inline data (such as `caData`) if the corresponding file (`caFile`) is set.
 */
function withoutUnused<T extends Cluster | User>(entry: T): T {
  const fields = new Map(Object.entries(entry).filter(([, value]) => (value ?? '') !== ''));
  for (const prefix of ['ca', 'cert', 'key']) {
    if (fields.has(`${prefix}File`)) fields.delete(`${prefix}Data`);
  }
  return Object.fromEntries(fields) as T;
}

/**
 * Returns the path of the token file that `loadFromCluster` configures. leasehold reads this file without client-node.
 * client-node would keep a rejected token for up to a minute, which is longer than the default session TTL.
 */
function tokenFileOf({ token, exec, authProvider }: KubeconfigContext['user']): string | undefined {
  if (token !== undefined || exec !== undefined || !isObject(authProvider)) return undefined;
  return isObject(authProvider.config) ? text(authProvider.config, 'tokenFile') : undefined;
}
