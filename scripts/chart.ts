/**
 * Generates the files that derive from the chart: the table of values in its README, the descriptions in its schema,
 * and `deploy/`. Also copies `deploy/guard` into the chart, because Helm cannot read files outside of a chart.
 *
 * Run it with `npm run chart`.
 */
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runHelm } from '../harness/helm/helm.ts';
import { GENERATED_DIRECTORIES, generatedFiles } from './chart/generated.ts';
import { ROOT } from '../harness/util/root.ts';

const files = await generatedFiles(ROOT, runHelm);
for (const directory of GENERATED_DIRECTORIES) {
  for (const entry of await readdir(join(ROOT, directory), { withFileTypes: true })) {
    const path = `${directory}/${entry.name}`;
    if (entry.isFile() && !files.has(path)) await rm(join(ROOT, path));
  }
}
for (const [path, text] of files) await writeFile(join(ROOT, path), text);
console.log(`${files.size} files written`);
