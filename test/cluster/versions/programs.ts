import { execFileSync } from 'node:child_process';
import { mkdir, rm, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import {
  cacheRoot,
  findEtcd,
  findKubernetesProgram,
  pinnedVersion,
  versionFlag,
} from '../../../harness/cluster/binaries.ts';
import { buildOnce, type GoBuild, isExecutable } from '../../../harness/cluster/go-build.ts';
import { type GoModule, writeModule } from './module.ts';
import { minorOf, type Pair } from '../../../harness/cluster/version-pairs.ts';

const clusterModule = join(import.meta.dirname, '../../../harness/cluster');

/**
 * Finds or builds the binaries of the given API server version and storage backend.
 *
 * @param prebuilt - kube-apiserver binaries; one of the same minor version is used instead of a build
 * @returns a directory for KUBEBUILDER_ASSETS
 * @throws ClusterUnavailableError if the binaries cannot be built
 */
export async function findPrograms(
  { kubernetes, storage }: Pair,
  prebuilt: readonly string[],
): Promise<string> {
  const directory = join(
    cacheRoot(),
    'versions',
    `${kubernetes}-${storage.kind}-${storage.version}`,
  );
  const apiServer =
    prebuilt.find((file) => minorOf(versionOf(file)) === minorOf(kubernetes)) ??
    (await findApiServer(kubernetes));
  const programs = new Map([['kube-apiserver', resolve(apiServer)]]);
  if (storage.kind === 'kine') {
    programs.set('kine', await findKine(storage.version));
    programs.set('etcd', join(import.meta.dirname, 'kine.sh'));
  } else if (storage.version.startsWith('3.5.')) {
    programs.set('etcd-3.5', await findEtcdOf(storage.version));
    programs.set('etcd', join(import.meta.dirname, 'etcd-3.5.sh'));
  } else {
    programs.set('etcd', await findEtcdOf(storage.version));
  }
  await mkdir(directory, { recursive: true });
  for (const [name, program] of programs) {
    await rm(join(directory, name), { force: true });
    await symlink(program, join(directory, name));
  }
  return directory;
}

/** Returns the version that a kube-apiserver binary reports, such as `1.36.8` or `1.38.0-rc.0`. */
export function versionOf(apiServer: string): string {
  const output = execFileSync(resolve(apiServer), ['--version'], { encoding: 'utf8' });
  const version = /^Kubernetes v(\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)/.exec(output)?.[1];
  if (version === undefined) throw new TypeError(`${apiServer} is not a kube-apiserver`);
  return version;
}

async function findApiServer(version: string): Promise<string> {
  if (version === (await pinnedVersion(clusterModule, 'k8s.io/kubernetes'))) {
    return findKubernetesProgram('kube-apiserver', '4 minutes');
  }
  return buildOf(
    { path: 'k8s.io/kubernetes', version },
    {
      package: 'k8s.io/kubernetes/cmd/kube-apiserver',
      output: join(cacheRoot(), `kubernetes-${version}`, 'kube-apiserver'),
      linkerFlags: versionFlag(version),
      announcement: `building kube-apiserver ${version} once, about 4 minutes`,
    },
  );
}

async function findEtcdOf(version: string): Promise<string> {
  const path = 'go.etcd.io/etcd/server/v3';
  if (version === (await pinnedVersion(join(clusterModule, 'etcd'), path))) return findEtcd();
  return buildOf(
    { path, version },
    {
      package: path,
      output: join(cacheRoot(), `etcd-${version}`),
      announcement: `building etcd ${version} once, about half a minute`,
    },
  );
}

async function findKine(version: string): Promise<string> {
  const path = 'github.com/k3s-io/kine';
  return buildOf(
    { path, version },
    {
      package: path,
      output: join(cacheRoot(), `kine-${version}`),
      usesCgo: true,
      announcement: `building kine ${version} once, about 2 minutes`,
    },
  );
}

/**
 * Builds a program from the given version of a Go module, or returns the cached binary. Used for versions that this
 * repository's go.mod files do not pin.
 */
async function buildOf(module: GoModule, build: Omit<GoBuild, 'module'>): Promise<string> {
  if (await isExecutable(build.output)) return build.output;
  const directory = `${build.output}.module`;
  await writeModule(directory, module, build.package);
  return buildOnce({ ...build, module: directory });
}
