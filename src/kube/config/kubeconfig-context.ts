import type { Cluster, User } from '@kubernetes/client-node';
import type { Clock } from '../../util/clock.ts';
import type { CredentialSource } from './credentials.ts';
import type { Fields } from './kubeconfig-fields.ts';

/**
 * One context of a kubeconfig file or a `KubeConfig` object. The cluster and user have the types of
 * `@kubernetes/client-node`, plus some fields that those types lack. An empty string is represented as undefined.
 */
export interface KubeconfigContext {
  /** The text by which error messages refer to the kubeconfig file or the `KubeConfig` object. */
  readonly source: string;
  readonly context: string;
  readonly namespace: string | undefined;
  readonly cluster: Cluster & {
    readonly extensions?: unknown;
    readonly disableCompression?: boolean;
  };
  readonly user: Omit<User, 'exec' | 'authProvider' | 'impersonateUser'> & {
    readonly exec?: unknown;
    readonly authProvider?: unknown;
    readonly tokenFile?: string | undefined;
  };
  /** The user's fields `as`, `as-uid`, `as-groups` and `as-user-extra`. */
  readonly impersonation: Fields;
}

/** Loads contexts from a kubeconfig file or a `KubeConfig` object. */
export interface KubeconfigLoader {
  /**
   * Loads a context with its cluster and user. Each call reads the kubeconfig again.
   *
   * @param context - the name of the context; `current-context` if undefined
   * @throws LeaseholdError `CONFIGURATION`
   */
  load(context: string | undefined): KubeconfigContext;
  /** Whether `load` is cheap enough to call before each request. */
  readonly isInMemory: boolean;
  /**
   * Returns the source of the user's credentials. Returns undefined if leasehold must obtain the credentials without
   * this loader.
   */
  credentialSource?(config: KubeconfigContext, clock: Clock): CredentialSource | undefined;
}
