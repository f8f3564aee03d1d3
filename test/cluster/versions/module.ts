import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

export interface GoModule {
  readonly path: string;
  readonly version: string;
}

/**
 * Writes a Go module into `directory` that builds a program of another module, with the same dependency versions as its
 * release. Go verifies the downloads against its checksum database.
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
  // Adds the checksums of all dependencies of the program.
  await go(directory, 'get', `${program}@v${module.version}`);
}

/**
 * The module proxy does not serve these modules for this release. Go needs their go.mod, but kube-apiserver links none
 * of them (see `go version -m kube-apiserver`), so an earlier patch release works.
 */
const NOT_SERVED =
  /(k8s\.io\/(?:endpointslice|kube-controller-manager|kube-proxy|kube-scheduler)) v0\.31\.14/g;

/**
 * Derives the go.mod of a module that requires `module` from that module's own go.mod. Go honors `replace`, `go` and
 * `godebug` only in the main module, so they are copied. Replacements by local directories become the published
 * modules. The Kubernetes sample modules are dropped: no program needs them, and the proxy lacks some.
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

async function go(directory: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)('go', args, { cwd: directory });
  return stdout;
}
