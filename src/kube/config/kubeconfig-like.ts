/**
 * A `KubeConfig` of `@kubernetes/client-node` 0.x, 1.x or 2.x. The type declares only the methods that leasehold calls,
 * so that applications compile without installing that package.
 */
export interface KubeConfigLike {
  getCurrentContext(): string;
  getContexts(): readonly { readonly name: string }[];
  getContextObject(
    name: string,
  ): { readonly cluster: string; readonly user: string; readonly namespace?: string } | null;
  getCluster(name: string): { readonly server: string } | null;
  getUser(name: string): { readonly name: string } | null;
  /** Adds the credentials to `options`. The object must have either this method or `applytoHTTPSOptions`. */
  applyToHTTPSOptions?(options: object): Promise<void>;
  /** The spelling of `applyToHTTPSOptions` in older 0.x versions of client-node. */
  applytoHTTPSOptions?(options: object): Promise<void>;
}
