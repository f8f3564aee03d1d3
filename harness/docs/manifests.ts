import { globSync } from 'node:fs';
import { loadAll } from 'js-yaml';
import type { Manifest } from '../helm/manifests.ts';
import { readPage } from './tables.ts';

/** Returns the manifests in the YAML code blocks of a documentation page. */
export function manifestsIn(page: string): Manifest[] {
  const blocks = readPage(page).matchAll(/^```yaml\n(.*?)^```$/gms);
  return [...blocks].flatMap(([, yaml = '']) => loadAll(yaml) as Manifest[]);
}

/** Returns the manifests in the project files that match the glob patterns, in the order of the patterns. */
export function manifestsOf(...patterns: readonly string[]): Manifest[] {
  const files = patterns.flatMap((pattern) => globSync(pattern));
  return files.flatMap((file) => loadAll(readPage(file)) as Manifest[]);
}
