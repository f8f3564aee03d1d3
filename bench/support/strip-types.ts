import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';

// These helpers strip the TypeScript types before a measured process starts. Stripping the types inside that process
// would add 40 MiB to its memory.

/** The Node.js arguments that make a process behave as if it ran in a Pod; see pod-preload.ts. */
export function preloadArguments(): string[] {
  const preload = Buffer.from(javaScript('support/pod-preload.ts')).toString('base64');
  return ['--import', `data:text/javascript;base64,${preload}`];
}

/** Returns the Node.js arguments that run a program as plain JavaScript. `file` is relative to `bench`. */
export function strippedArguments(file: string): string[] {
  return ['--input-type=module', '--eval', javaScript(file)];
}

function javaScript(file: string): string {
  return stripTypeScriptTypes(readFileSync(join(import.meta.dirname, '..', file), 'utf8'));
}
