import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheRoot } from '../../../harness/cluster/binaries.ts';
import type { Runtime } from '../../../src/client/runtime.ts';

const { platform, arch } = process;

/** The npm packages in which the makers publish the executables. The packages `bun` and `deno` only wrap these. */
const PACKAGES = {
  bun: {
    name: `@oven/bun-${platform}-${arch === 'arm64' ? 'aarch64' : arch}`,
    file: 'bin/bun',
  },
  deno: { name: `@deno/${platform}-${arch}${platform === 'linux' ? '-glibc' : ''}`, file: 'deno' },
};

/** Installs this version into the cache, unless it is there, and returns the path of the executable. */
export async function installRuntime(runtime: Runtime, version: string): Promise<string> {
  const directory = join(cacheRoot(), 'runtimes', `${runtime}-${version}`);
  const executable = join(directory, runtime);
  if (existsSync(executable)) return executable;
  await mkdir(directory, { recursive: true });
  const prefix = await mkdtemp(join(directory, 'download-'));
  const { name, file } = PACKAGES[runtime];
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--no-update-notifier'];
  try {
    await promisify(execFile)('npm', [
      'install',
      '--prefix',
      prefix,
      ...flags,
      `${name}@${version}`,
    ]);
    await rename(join(prefix, 'node_modules', name, file), executable);
  } finally {
    await rm(prefix, { recursive: true });
  }
  return executable;
}
