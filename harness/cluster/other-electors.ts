import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheRoot } from './binaries.ts';
import type { ElectorProgram } from './elector.ts';
import { buildOnce } from './go-build.ts';

/** Finds or builds a manager of controller-runtime. It has its own module, so that other builds do not download it. */
export async function findControllerRuntime(): Promise<ElectorProgram> {
  const module = join(import.meta.dirname, 'controller-runtime');
  const hash = createHash('sha256');
  for (const file of ['main.go', 'go.mod']) hash.update(await readFile(join(module, file)));
  const output = join(cacheRoot(), `controller-runtime-${hash.digest('hex').slice(0, 16)}`);
  const announcement = 'building a manager of controller-runtime once, a few minutes';
  return [await buildOnce({ module, package: '.', output, announcement })];
}

/** Downloads the official Java client with Maven. */
export async function findJavaElector(): Promise<ElectorProgram> {
  const cwd = join(import.meta.dirname, 'java-elector');
  const file = join(cacheRoot(), 'java-elector.classpath');
  const args = ['-B', '-q', 'dependency:build-classpath', `-Dmdep.outputFile=${file}`];
  await promisify(execFile)('mvn', args, { cwd });
  return [
    'java',
    '-XX:TieredStopAtLevel=1',
    '--source',
    '25',
    '-cp',
    await readFile(file, 'utf8'),
    join(cwd, 'Elector.java'),
  ];
}
