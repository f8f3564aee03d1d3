import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

export interface GoModule {
  readonly path: string;
  readonly version: string;
}

/**
 * Writes into `directory` a Go module that can build a program of another one, with the same versions of
 * everything that it was released with. Go checks what it downloads by its checksum database.
 */
export async function writeModule(
  directory: string,
  module: GoModule,
  program: string,
): Promise<void> {
  await mkdir(directory, { recursive: true });
  const release = `${module.path}@v${module.version}`;
  const { GoMod } = JSON.parse(await go(directory, 'mod', 'download', '-json', release)) as {
    readonly GoMod: string;
  };
  const text = moduleFor(await readFile(GoMod, 'utf8'), module);
  await writeFile(join(directory, 'go.mod'), text);
  // Adds the checksums of all that the program is built of.
  await go(directory, 'get', `${program}@v${module.version}`);
}

/**
 * The module proxy does not serve these modules of this release. Go needs their go.mod, but kube-apiserver contains none
 * of them (`go version -m kube-apiserver` lists what it contains), so those of an earlier patch release will do.
 */
const NOT_SERVED =
  /(k8s\.io\/(?:endpointslice|kube-controller-manager|kube-proxy|kube-scheduler)) v0\.31\.14/g;

/**
 * The go.mod of a module that requires `module`, made of its own. Go obeys `replace`, `go` and `godebug` in
 * the main module only, so they are copied. What was replaced by a directory of its repository is had as
 * it was published from there, but for the samples of Kubernetes, which no program is built of and the proxy
 * has not all of.
 */
function moduleFor(goMod: string, { path, version }: GoModule): string {
  const staging = version.replace(/^1\./, 'v0.');
  return goMod
    .replace(/^module .*$/m, 'module leasehold.dev/test/versions')
    .replace(/^\s*k8s\.io\/sample-.*\n/gm, '')
    .replace(/=> \.\/staging\/src\/(\S+)/g, `=> $1 ${staging}`)
    .replace(NOT_SERVED, '$1 v0.31.11')
    .replace(/^.*=> \.\.?\/.*\n/gm, '')
    .concat(`\nrequire ${path} v${version}\n\nexclude k8s.io/sample-apiserver v0.0.0\n`);
}

async function go(directory: string, ...words: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)('go', words, { cwd: directory });
  return stdout;
}
