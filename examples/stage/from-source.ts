/**
 * Preloaded into an example that runs from a Git clone. In a clone, the package `leasehold` is neither installed nor
 * built, so this script resolves the package name to the source code. It also sets a TTL that suits the demonstration.
 */
import { readFileSync } from 'node:fs';
import { createRequire, registerHooks } from 'node:module';
import type TypeScript from 'typescript';
import { connect as connectTo, type ConnectOptions, type Leasehold } from '../../src/index.ts';

export * from '../../src/index.ts';

export function connect(options?: ConnectOptions): Promise<Leasehold> {
  return connectTo({ ttl: process.env.TTL ?? '15s', ...options });
}

const SOURCES = new Map([
  ['leasehold', import.meta.url],
  ['leasehold/nestjs', new URL('../../src/adapters/nestjs/index.ts', import.meta.url).href],
]);

/** Node cannot run decorators. The compiler is loaded on demand, because that takes a second. */
function compile(url: string): string {
  const ts = createRequire(import.meta.url)('typescript') as typeof TypeScript;
  const compilerOptions = {
    module: ts.ModuleKind.ESNext,
    target: ts.ScriptTarget.ES2022,
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
  };
  return ts.transpileModule(readFileSync(new URL(url), 'utf8'), { compilerOptions }).outputText;
}

registerHooks({
  resolve: (specifier, context, nextResolve) =>
    nextResolve(SOURCES.get(specifier) ?? specifier, context),
});
if (process.argv[1]?.endsWith('nest.ts')) {
  registerHooks({
    load: (url, context, nextLoad) =>
      url.endsWith('/nest.ts')
        ? { format: 'module', source: compile(url), shortCircuit: true }
        : nextLoad(url, context),
  });
}
