import { KubeConfig } from '@kubernetes/client-node';
import type { Clock } from '../../util/clock.ts';
import { clientNodeCredentials } from './client-node-credentials.ts';
import type { CredentialSource } from './credentials.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';

/** Credentials of an `auth-provider` in a kubeconfig file, obtained by `@kubernetes/client-node`. */
export function authProvider(config: KubeconfigContext, clock: Clock): CredentialSource {
  const create = (): CredentialSource => {
    const kubeConfig = new KubeConfig();
    // The provider needs plain values, and writes new tokens into its configuration.
    const copy = JSON.parse(JSON.stringify(config)) as KubeconfigContext;
    return clientNodeCredentials(copy, kubeConfig, clock);
  };
  let source = create();
  return {
    interactive: false,
    obtain(refused) {
      // The provider keeps returning rejected credentials from its cache, forever if they have no expiry. So create a
      // new one.
      if (refused) source = create();
      return source.obtain(refused);
    },
  };
}
