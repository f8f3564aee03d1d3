/** Checks that no page, example, image or script installs the name `leasehold` from PyPI. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pypiUses } from './pypi-name.ts';

const DIRECTORIES =
  '{.ci,.github,bench,charts,clients,demo,deploy,docs,examples,harness,scripts,src,test}';
/** Installed and built files, and the examples in the test of this check. */
const SKIPPED = /^(node_modules|\.venv|target|__pycache__|pypi-name\.test\.ts)$/;

const files = globSync(['*', `${DIRECTORIES}/**`], {
  withFileTypes: true,
  exclude: ({ name }) => SKIPPED.test(name),
})
  .filter((entry) => entry.isFile() && !SKIPPED.test(entry.name))
  .map(({ parentPath, name }) => join(parentPath, name));
const wrong = files.flatMap((file) =>
  pypiUses(file, readFileSync(file, 'utf8')).map((use) => `${file}: ${use}`),
);

for (const line of wrong) console.error(line);
if (wrong.length > 0) {
  console.error('On PyPI, leasehold is an unrelated project. Install it from a path, a wheel or a');
  console.error('git URL, as clients/python/README.md does.');
}
console.log(`${files.length} files checked for the name on PyPI`);
process.exitCode = wrong.length === 0 ? 0 : 1;
