import type { Cluster, User } from '@kubernetes/client-node';
import type { Clock } from '../../util/clock.ts';
import type { CredentialSource } from './credentials.ts';
import type { Fields } from './kubeconfig-fields.ts';

/**
 * One context of a kubeconfig file or a `KubeConfig` object: client-node's model, plus the fields that the model lacks.
 * A string is never empty.
 */
export interface KubeconfigContext {
  /** The file or the object, for messages. */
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

/** A kubeconfig file or a `KubeConfig` object. */
export interface KubeconfigLoader {
  /**
   * Reads the current content of a context.
   *
   * @param context - the current context if undefined
   * @throws LeaseholdError `CONFIGURATION`
   */
  load(context: string | undefined): KubeconfigContext;
  /** Whether `load` is cheap enough to call before each request. */
  readonly isInMemory: boolean;
  /** Returns the source of the user's credentials, or undefined if leasehold obtains them itself. */
  credentialSource?(config: KubeconfigContext, clock: Clock): CredentialSource | undefined;
}
