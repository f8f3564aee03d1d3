/**
 * Preloaded into an example that runs from a Git clone. In a clone, the package `leasehold` is neither installed nor
 * built, so this script resolves the package name to the source code. It also sets a TTL that suits the demonstration.
 */
import { registerHooks } from 'node:module';
import { connect as connectTo, type ConnectOptions, type Leasehold } from '../../src/index.ts';

export * from '../../src/index.ts';

export function connect(options?: ConnectOptions): Promise<Leasehold> {
  return connectTo({ ttl: process.env.TTL ?? '15s', ...options });
}

registerHooks({
  resolve: (specifier, context, nextResolve) =>
    nextResolve(specifier === 'leasehold' ? import.meta.url : specifier, context),
});
