import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';

// These helpers run plain JavaScript, as in production, because Node's type stripping itself takes 40 MiB.

/** The Node.js arguments that make a process behave as if it ran in a Pod; see in-pod.ts. */
export function preloadArguments(): string[] {
  const preload = Buffer.from(javaScript('in-pod.ts')).toString('base64');
  return ['--import', `data:text/javascript;base64,${preload}`];
}

/** The Node.js arguments that run a program of this directory with its types already stripped. */
export function stripped(file: string): string[] {
  return ['--input-type=module', '--eval', javaScript(file)];
}

function javaScript(file: string): string {
  return stripTypeScriptTypes(readFileSync(join(import.meta.dirname, file), 'utf8'));
}
