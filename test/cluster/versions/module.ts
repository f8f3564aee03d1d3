import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

export interface GoModule {
  readonly path: string;
  readonly version: string;
}

/**
 * Writes a wrapper Go module into `directory`. The wrapper builds `program` with the dependency versions that `module`
 * pins. Go verifies the downloads against its checksum database.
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
 * Matches modules that the Go module proxy does not serve at v0.31.14. The build uses an earlier patch version of these
 * modules. That is safe, because Go needs only their go.mod files. kube-apiserver does not link these modules (see
 * `go version -m kube-apiserver`).
 */
const NOT_SERVED =
  /(k8s\.io\/(?:endpointslice|kube-controller-manager|kube-proxy|kube-scheduler)) v0\.31\.14/g;

/**
 * Builds the go.mod of the wrapper module from the go.mod of the module to build:
 *
 * - `replace`, `go` and `godebug` are copied, because Go honors them only in the main module.
 * - Replacements that point to local directories are changed to the published modules.
 * - The Kubernetes sample modules are dropped, because no program needs them and the proxy lacks some.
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
