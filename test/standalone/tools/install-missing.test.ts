import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { MIN_NODE_VERSION } from '../../../src/client/version.ts';
import { useDirectory } from '../../support/directory.ts';

const SCRIPT = join(import.meta.dirname, '../../../scripts/install-missing.js');
const directory = useDirectory();
let project: string;

/** A project with one locked dependency. An `npm` in the PATH records its arguments. */
beforeEach(() => {
  project = mkdtempSync(directory('project-'));
  writeFileSync(join(project, 'npm'), '#!/bin/sh\necho "$@" >> calls\nexit $NPM_STATUS\n', {
    mode: 0o755,
  });
  writeFileSync(join(project, 'calls'), '');
  const optional = { 'node_modules/fsevents': { version: '2.0.0', optional: true } };
  lock('package-lock.json', '1.0.0', { '': { version: '0.1.0' }, ...optional });
  mkdirSync(join(project, 'node_modules/tool'), { recursive: true });
  lock('node_modules/.package-lock.json', '1.0.0');
});

function lock(file: string, version: string, more = {}): void {
  const packages = { 'node_modules/tool': { version }, ...more };
  writeFileSync(join(project, file), JSON.stringify({ packages }));
}

function remove(path: string): void {
  rmSync(join(project, path), { recursive: true });
}

function run(npmStatus = 0, nodeOptions: string[] = []) {
  const env = { PATH: project, NPM_STATUS: String(npmStatus) };
  const result = spawnSync(process.execPath, [...nodeOptions, SCRIPT], {
    cwd: project,
    env,
    encoding: 'utf8',
  });
  return { ...result, calls: readFileSync(join(project, 'calls'), 'utf8') };
}

test('does nothing if all but optional packages are installed', () => {
  expect(run()).toMatchObject({ status: 0, stderr: '', calls: '' });
});

test.each([
  ['in a fresh clone', () => remove('node_modules')],
  ['after an interrupted installation', () => remove('node_modules/.package-lock.json')],
  ['if a package was deleted', () => remove('node_modules/tool')],
  ['if the lock file has another version', () => lock('package-lock.json', '1.1.0')],
])('runs npm ci %s', (_, change) => {
  change();
  const { status, stdout, calls } = run();
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
  expect(calls).toMatch(/^ci --include=dev/);
});

test('fails if npm ci fails', () => {
  remove('node_modules');
  const { status, stderr } = run(1);
  expect(status).toBe(1);
  expect(stderr).toContain('"npm ci" failed');
});

test('names the required Node on an older one, and installs nothing', () => {
  remove('node_modules');
  const older = `Object.defineProperty(process.versions, 'node', { value: '${MIN_NODE_VERSION - 1}.9.0' })`;
  const { status, stderr, calls } = run(0, ['--import', `data:text/javascript,${older}`]);
  expect({ status, calls }).toEqual({ status: 1, calls: '' });
  expect(stderr).toContain(`Node ${MIN_NODE_VERSION} or later is needed`);
});
