import { KubeConfig } from '@kubernetes/client-node';
import type { Clock } from '../../util/clock.ts';
import { clientNodeCredentials } from './client-node-credentials.ts';
import type { CredentialSource } from './credentials.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';
import { configError, isFields } from './kubeconfig-fields.ts';

/** The exec plugins that replace providers. client-node ignores these providers, so requests would be anonymous. */
const REPLACEMENTS = new Map<unknown, string>([
  ['gcp', 'gke-gcloud-auth-plugin'],
  ['azure', 'kubelogin'],
]);

/** Credentials of an `auth-provider` in a kubeconfig file, obtained by `@kubernetes/client-node`. */
export function authProvider(config: KubeconfigContext, clock: Clock): CredentialSource {
  const name = isFields(config.user.authProvider) ? config.user.authProvider.name : undefined;
  const plugin = REPLACEMENTS.get(name);
  if (plugin !== undefined) {
    const message = `auth-provider ${String(name)} is not supported; use the exec plugin ${plugin}, as with kubectl`;
    throw configError(config.source, message);
  }
  const create = (): CredentialSource => {
    const kubeConfig = new KubeConfig();
    // Pass a deep copy: the auth provider expects plain JSON values, and writes refreshed tokens into the object.
    const copy = JSON.parse(JSON.stringify(config)) as KubeconfigContext;
    return clientNodeCredentials(copy, kubeConfig, clock);
  };
  let source = create();
  return {
    interactive: false,
    obtain(refused) {
      // Create a new provider after a 401. The old provider would return the rejected credentials from its cache until
      // they expire, and some credentials never expire.
      if (refused) source = create();
      return source.obtain(refused);
    },
  };
}
