import { execFile } from 'node:child_process';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { readPage } from '../../harness/docs/tables.ts';
import { ROOT } from '../../harness/util/root.ts';
import { DIST, buildIfChanged } from './built.ts';

/** Returns the text under a heading of the controller guide. */
export function guideSection(heading: string): string {
  const sections = readPage('examples/controller/README.md').split(/^## /m);
  const section = sections.find((text) => text.startsWith(heading));
  if (section === undefined) throw new Error(`the controller guide has no heading "${heading}"`);
  return section;
}

/** Copies the example controller into `directory` with the commands of its guide, and returns the path of the copy. */
export async function copyController(directory: string): Promise<string> {
  await buildIfChanged();
  // In the real clone, `npm pack` would rebuild `dist` while other tests use it.
  const clone = join(directory, 'clone');
  await cp(DIST, join(clone, 'dist'), { recursive: true });
  await cp(join(ROOT, 'examples'), join(clone, 'examples'), { recursive: true });
  const manifest = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as object;
  await writeFile(join(clone, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }));

  const commands = guideSection('Copy it').match(/(?<=^\$ ).*/gm) ?? [];
  await promisify(execFile)('sh', ['-ec', commands.join('\n')], { cwd: clone });
  return join(directory, 'greetings');
}
