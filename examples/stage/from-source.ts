/**
 * Preloaded into an example that runs from a clone, where the package `leasehold` is neither installed nor built.
 * Resolves that package to the source code, and sets a TTL that suits the demonstration.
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
