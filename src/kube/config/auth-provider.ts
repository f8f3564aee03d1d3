import { KubeConfig } from '@kubernetes/client-node';
import type { Clock } from '../../util/clock.ts';
import { clientNodeCredentials } from './client-node-credentials.ts';
import type { CredentialSource } from './credentials.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';

/** Credentials of an `auth-provider` in a kubeconfig file, obtained by `@kubernetes/client-node`. */
export function authProvider(config: KubeconfigContext, clock: Clock): CredentialSource {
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
