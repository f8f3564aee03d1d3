import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { ClusterUnavailableError } from './errors.ts';
import { buildOnce, isExecutable } from './go-build.ts';

export interface Binaries {
  readonly apiServer: string;
  readonly etcd: string;
}

const apiServerModule = import.meta.dirname;
const etcdModule = join(import.meta.dirname, 'etcd');

/**
 * Finds kube-apiserver and etcd in the directory KUBEBUILDER_ASSETS, or else in the cache. If the binaries are missing
 * from the cache, builds them with Go.
 *
 * @throws ClusterUnavailableError if the binaries can be neither found nor built.
 */
export async function findBinaries(): Promise<Binaries> {
  const assets = process.env.KUBEBUILDER_ASSETS;
  if (assets !== undefined && assets !== '') {
    return findAssets(assets);
  }
  // Build sequentially: a single build already uses every core.
  const etcd = await findEtcd();
  const apiServer = await findKubernetesProgram('kube-apiserver', '4 minutes');
  return { apiServer, etcd };
}

/** Finds etcd in the cache, else builds it. */
export async function findEtcd(): Promise<string> {
  return buildOnce({
    module: etcdModule,
    package: 'go.etcd.io/etcd/server/v3',
    output: join(
      cacheRoot(),
      `etcd-${await pinnedVersion(etcdModule, 'go.etcd.io/etcd/server/v3')}`,
    ),
    announcement: 'building etcd once, about half a minute',
  });
}

/** Finds or builds etcdutl. It has its own module, so that building etcd does not download it. */
export async function findEtcdutl(): Promise<string> {
  const module = join(import.meta.dirname, 'etcdutl');
  const path = 'go.etcd.io/etcd/etcdutl/v3';
  return buildOnce({
    module,
    package: path,
    output: join(cacheRoot(), `etcdutl-${await pinnedVersion(module, path)}`),
    announcement: 'building etcdutl once, about half a minute',
  });
}

/** Finds or builds the Go program that runs client-go's leader election. */
export async function findElector(): Promise<string> {
  return findClientGoProgram('elector');
}

/** Finds or builds a Go program of this directory. A change to its source or to the Go module causes a rebuild. */
export async function findClientGoProgram(name: 'elector' | 'elector-fleet'): Promise<string> {
  const hash = createHash('sha256');
  for (const file of [`${name}/main.go`, 'go.mod', 'go.sum']) {
    hash.update(await readFile(join(apiServerModule, file)));
  }
  return buildOnce({
    module: apiServerModule,
    package: `./${name}`,
    output: join(await cacheDirectory(), `${name}-${hash.digest('hex').slice(0, 16)}`),
    announcement: `building the client-go ${name} once, about half a minute`,
  });
}

/** Finds kubectl in the PATH or the cache, or else builds it at the same version as kube-apiserver. */
export async function findKubectl(): Promise<string> {
  for (const directory of (process.env.PATH ?? '').split(delimiter)) {
    const candidate = join(directory, 'kubectl');
    if (directory !== '' && (await isExecutable(candidate))) return candidate;
  }
  return findKubernetesProgram('kubectl', 'a minute');
}

/**
 * Finds a Kubernetes program in the cache, or else builds it at the same version as kube-apiserver. To test another
 * version, set LEASEHOLD_KUBERNETES_BIN to a directory with its server programs.
 */
export async function findKubernetesProgram(name: string, duration: string): Promise<string> {
  const directory = process.env.LEASEHOLD_KUBERNETES_BIN ?? '';
  if (directory !== '' && name !== 'kubectl') {
    const program = join(directory, name);
    if (await isExecutable(program)) return program;
    throw new ClusterUnavailableError(
      `LEASEHOLD_KUBERNETES_BIN is set, but ${program} cannot be run`,
    );
  }
  return buildOnce({
    module: apiServerModule,
    package: `k8s.io/kubernetes/cmd/${name}`,
    output: join(await cacheDirectory(), name),
    linkerFlags: versionFlag(await kubernetesVersion()),
    announcement: `building ${name} once, about ${duration}`,
  });
}

async function findAssets(directory: string): Promise<Binaries> {
  const binaries = { apiServer: join(directory, 'kube-apiserver'), etcd: join(directory, 'etcd') };
  for (const binary of Object.values(binaries)) {
    if (!(await isExecutable(binary))) {
      throw new ClusterUnavailableError(`KUBEBUILDER_ASSETS is set, but ${binary} cannot be run`);
    }
  }
  return binaries;
}

/** The cache directory for everything that is slow to build. */
export function cacheRoot(): string {
  const configured = process.env.XDG_CACHE_HOME;
  const cache =
    configured === undefined || configured === '' ? join(homedir(), '.cache') : configured;
  return join(cache, 'leasehold');
}

async function cacheDirectory(): Promise<string> {
  return join(cacheRoot(), `kubernetes-${await kubernetesVersion()}`);
}

async function kubernetesVersion(): Promise<string> {
  return pinnedVersion(apiServerModule, 'k8s.io/kubernetes');
}

/** Reads the version of a module from a go.mod file, so that the version is defined in only one place. */
export async function pinnedVersion(directory: string, module: string): Promise<string> {
  const lines = (await readFile(join(directory, 'go.mod'), 'utf8')).split('\n');
  for (const line of lines) {
    const [name, version] = line.replace('require', '').trim().split(' ');
    if (name === module && version !== undefined) return version.replace(/^v/, '');
  }
  throw new Error(`${join(directory, 'go.mod')} does not require ${module}`);
}

/** Returns the linker flag that sets the reported version of a Kubernetes program. */
export function versionFlag(version: string): string {
  return `-X k8s.io/component-base/version.gitVersion=v${version}`;
}
