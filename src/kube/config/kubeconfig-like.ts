/**
 * A `KubeConfig` of `@kubernetes/client-node` 0.x, 1.x or 2.x. The type lists the methods that leasehold calls, so that
 * programs compile without that package.
 */
export interface KubeConfigLike {
  getCurrentContext(): string;
  getContexts(): readonly { readonly name: string }[];
  getContextObject(
    name: string,
  ): { readonly cluster: string; readonly user: string; readonly namespace?: string } | null;
  getCluster(name: string): { readonly server: string } | null;
  getUser(name: string): { readonly name: string } | null;
  /** Obtains the credentials. The object needs this method or the next one. */
  applyToHTTPSOptions?(options: object): Promise<void>;
  /** The name of `applyToHTTPSOptions` in older versions of 0.x. */
  applytoHTTPSOptions?(options: object): Promise<void>;
}
