import type { RequestOptions } from 'node:https';
import type { Clock } from '../../util/clock.ts';
import { textOf } from '../../util/errors.ts';
import type { CredentialSource, ObtainedCredentials } from './credentials.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';
import { isFields, configError } from './kubeconfig-fields.ts';
import type { KubeConfigLike } from './kubeconfig-like.ts';

/**
 * How often to ask `@kubernetes/client-node` for the current credentials. Polling is needed because the library
 * refreshes expired credentials only when it is called.
 */
const POLL_INTERVAL_MS = 30_000;

/** The exec plugins that replace the providers that kubectl and client-node 2 have dropped. */
const REPLACEMENTS = new Map<unknown, string>([
  ['gcp', 'the exec plugin gke-gcloud-auth-plugin'],
  ['azure', 'the exec plugin kubelogin'],
]);

/**
 * Obtains the credentials of a context from the authenticators of a `KubeConfig`. Running its exec plugin with our code
 * would bypass the application's plugin policy and custom authenticators.
 */
export function clientNodeCredentials(
  config: KubeconfigContext,
  kubeConfig: KubeConfigLike,
  clock: Clock,
): CredentialSource {
  return {
    interactive: false,
    async obtain(): Promise<ObtainedCredentials> {
      const options: RequestOptions = {};
      try {
        const view = viewOf(kubeConfig, config);
        await (view.applyToHTTPSOptions?.(options) ?? view.applytoHTTPSOptions?.(options));
      } catch (error) {
        throw configError(config.source, describeFailure(config, textOf(error).trim()), error);
      }
      const authorization = authorizationOf(options);
      const { authProvider, exec, certData, certFile } = config.user;
      // client-node ignores a provider that it does not know, or that has no valid token. Requests would be anonymous.
      const hasCredentials = Boolean(authorization ?? options.cert ?? certData ?? certFile);
      if (!hasCredentials && (isFields(authProvider) || isFields(exec)))
        throw configError(config.source, describeMissing(config));
      return {
        authorization,
        certificate: { cert: options.cert, key: options.key },
        expiresAt: clock.wall() + POLL_INTERVAL_MS,
      };
    },
  };
}

function describeMissing({ user: { authProvider } }: KubeconfigContext): string {
  if (!isFields(authProvider)) return 'exec plugin returned no credentials; log in again';
  const { name } = authProvider;
  if (name === 'oidc')
    return 'auth-provider oidc has no valid id-token; run any kubectl command to renew it, or log in again';
  return `auth-provider ${String(name)} returned no credentials; use ${REPLACEMENTS.get(name) ?? 'an exec plugin'}, as with kubectl`;
}

function describeFailure({ user }: KubeconfigContext, cause: string): string {
  const authProvider = user.authProvider;
  if (isFields(authProvider) && authProvider.name === 'oidc') {
    return `auth-provider oidc cannot renew its id-token (${cause}); run any kubectl command to renew it, or use an exec plugin`;
  }
  const provider = isFields(user.exec) ? 'exec plugin' : 'auth-provider';
  return `${provider} returned no credentials: ${cause}; log in again if your login has expired`;
}

/**
 * Returns a `KubeConfig` that shares the authenticators of `original`, but contains only the given context. The
 * application may later switch `original` to another cluster. The credentials of that cluster must not be sent to this
 * client's API server.
 */
function viewOf(original: KubeConfigLike, config: KubeconfigContext): KubeConfigLike {
  const { context, cluster, user } = config;
  return Object.assign(Object.create(original) as KubeConfigLike, {
    currentContext: context,
    contexts: [{ name: context, cluster: cluster.name, user: user.name }],
    // Omit all certificates, because leasehold reads the certificate files itself. If a file is unreadable during a
    // rotation, leasehold keeps the previous certificate.
    clusters: [{ name: cluster.name, server: cluster.server }],
    users: [
      { ...user, certFile: undefined, certData: undefined, keyFile: undefined, keyData: undefined },
    ],
    // Give this copy of the `KubeConfig` its own cache of HTTP agents. client-node 2.x adds an agent to the cache on
    // each call. The agents of this copy have no certificates (see above), so the application must never get one from a
    // shared cache.
    agentCache: new Map(),
  });
}

function authorizationOf({ headers = {}, auth }: RequestOptions): string | undefined {
  const header: unknown = Object.entries(headers).findLast(([name]) =>
    /^authorization$/i.test(name),
  )?.[1];
  // client-node does not trim the content of a token file.
  if (typeof header === 'string') return header.trim();
  return auth ? `Basic ${Buffer.from(auth).toString('base64')}` : undefined;
}
