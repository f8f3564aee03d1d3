/**
 * Writes the references of the API and of the commands in `docs/`. With `--check`, it writes nothing and fails if the reference is outdated.
 *
 * Run it with `npm run reference`.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandsPage } from './reference/commands.ts';
import { referencePages } from './reference/pages.ts';
import { ROOT } from '../harness/util/root.ts';

const isCheck = process.argv.includes('--check');
const pages = await referencePages(ROOT);
pages.set('docs/reference/commands.md', await commandsPage());
for (const [name, text] of pages) {
  const path = join(ROOT, name);
  if (existsSync(path) && readFileSync(path, 'utf8') === text) continue;
  if (isCheck) {
    console.error(`${name} differs from its source in src/: call npm run reference`);
    process.exitCode = 1;
  } else {
    writeFileSync(path, text);
    console.log(`${name} written`);
  }
}
