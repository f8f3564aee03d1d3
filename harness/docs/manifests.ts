import { globSync } from 'node:fs';
import { loadAll } from 'js-yaml';
import type { Manifest } from '../helm/manifests.ts';
import { readPage } from './tables.ts';

/** All that a page says to apply to a cluster. */
export function manifestsIn(page: string): Manifest[] {
  const blocks = readPage(page).matchAll(/^```yaml\n(.*?)^```$/gms);
  return [...blocks].flatMap(([, yaml = '']) => loadAll(yaml) as Manifest[]);
}

/** All that is in files of the project, in the order of these patterns. */
export function manifestsOf(...patterns: readonly string[]): Manifest[] {
  const files = patterns.flatMap((pattern) => globSync(pattern));
  return files.flatMap((file) => loadAll(readPage(file)) as Manifest[]);
}
