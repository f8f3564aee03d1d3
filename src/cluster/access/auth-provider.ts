import type { AgentOptions } from 'node:https';
import { KubeConfig } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import { textOf } from '../../base/errors.ts';
import type { Given, CredentialSource } from './credentials.ts';
import { problem } from './kubeconfig-fields.ts';
import type { KubeconfigContext } from './kubeconfig-file.ts';

/** The provider caches credentials and renews expired ones when asked. */
const ASK_EVERY_MS = 30_000;

/** Credentials of an `auth-provider`, read by `@kubernetes/client-node`. */
export function authProvider(
  { source, context, cluster, user }: KubeconfigContext,
  clock: Clock,
): CredentialSource {
  const text = JSON.stringify({
    clusters: [{ name: context, cluster }],
    users: [{ name: context, user }],
    contexts: [{ name: context, context: { cluster: context, user: context } }],
    'current-context': context,
  });
  const load = (): KubeConfig => {
    const config = new KubeConfig();
    config.loadFromString(text);
    return config;
  };
  let config = load();
  return {
    interactive: false,
    async obtain(refused): Promise<Given> {
      const options: AgentOptions & { headers?: Record<string, string> } = {};
      // The provider also caches refused credentials, forever if they have no expiry.
      if (refused) config = load();
      try {
        await config.applyToHTTPSOptions(options);
      } catch (error) {
        throw problem(
          source,
          `auth-provider gives no credentials: ${textOf(error)}; log in again if your login has expired`,
          error,
        );
      }
      return {
        authorization: options.headers?.Authorization,
        certificate: options,
        expiresAt: clock.wall() + ASK_EVERY_MS,
      };
    },
  };
}
