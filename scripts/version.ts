/**
 * Copies the version of package.json into the chart, manifests, clients and docs. `npm version` runs this script.
 * With `--check`, it only fails if they disagree.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { RELEASE } from '../harness/util/releases.ts';
import { MENTIONS, withVersion } from './release/versions.ts';

const read = (file: string): string => readFileSync(file, 'utf8');
const { version } = JSON.parse(read('package.json')) as { version: string };
const isCheck = process.argv.includes('--check');
const problems = new Set<string>();

// Python and Maven spell pre-releases differently from npm.
if (!/^\d+\.\d+\.\d+$/.test(version)) {
  console.error(`the version must be MAJOR.MINOR.PATCH, and package.json has ${version}`);
  process.exit(1);
}

for (const { files, prefix } of MENTIONS) {
  let isFound = false;
  for (const file of globSync(files, { exclude: ['**/{node_modules,target,.venv}/**'] })) {
    const text = read(file);
    const updated = withVersion(text, prefix, version);
    if (updated === undefined) continue;
    isFound = true;
    if (updated === text) continue;
    if (isCheck) problems.add(`${file} has another version than ${version}: run "npm run version"`);
    else writeFileSync(file, updated);
  }
  if (!isFound) {
    problems.add(`${files.join(', ')} lack ${String(prefix)}: adapt scripts/release/versions.ts`);
  }
}

if (RELEASE.version === version) {
  problems.add(`${version} is released: run "npm version minor --no-git-tag-version"`);
}

// People write these two.
if (isCheck && /^## (.*)$/m.exec(read('CHANGELOG.md'))?.[1] !== version) {
  problems.add(`the first heading of CHANGELOG.md must be "## ${version}"`);
}
const series = version.replace(/\d+$/, 'x');
if (isCheck && !read('SECURITY.md').includes(series)) {
  problems.add(`SECURITY.md must say that ${series} is supported`);
}

for (const problem of problems) console.error(problem);
if (problems.size > 0) process.exitCode = 1;
