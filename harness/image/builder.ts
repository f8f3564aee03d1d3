import { randomUUID } from 'node:crypto';
import { mkdtempDisposable, readFile, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterUnavailableError } from '../cluster/errors.ts';
import { runWithOutput, runCommand } from '../node/command.ts';
import { findProgram } from '../node/packages.ts';

export const ARCHITECTURES = ['amd64', 'arm64'] as const;
export type Architecture = (typeof ARCHITECTURES)[number];
export const HOST_ARCHITECTURE: Architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
/** A build argument that Docker's legacy builder and old versions of buildah do not set. */
export const BUILDER_PLATFORM = `linux/${HOST_ARCHITECTURE}`;

interface ImageBuild {
  readonly tag: string;
  readonly directory: string;
  /** Relative to `directory`. Default: `Dockerfile`. */
  readonly file?: string;
  readonly arguments?: Readonly<Record<string, string>>;
  /** Default: the builder's own. */
  readonly architecture?: Architecture | undefined;
}

/** A tool that builds container images on this machine. */
export interface Builder {
  readonly name: 'docker' | 'buildah' | 'podman';
  /** Builds an image, and forwards the build tool's output to stderr. */
  build(build: ImageBuild): Promise<void>;
  /** Writes the image as `docker save` does. */
  save(tag: string, archive: string): Promise<void>;
  /**
   * Pushes images of different architectures as one multi-platform image, and returns its digest.
   *
   * @param images - local images, whose names are in the repository of `name`
   */
  pushIndex(name: string, images: readonly string[]): Promise<string>;
}

export const dockerBuilder = builder('docker', []);

/** @throws ClusterUnavailableError if no builder is installed */
export async function findBuilder(): Promise<Builder> {
  const info = await dockerInfo();
  // `docker` may be podman, which lacks `buildx imagetools`. Behind a symlink, even its --version says "docker".
  if (info !== undefined && !info.includes('buildahVersion')) return dockerBuilder;
  return findDaemonlessBuilder();
}

/**
 * Finds an image builder other than Docker. Use it if Docker is missing, or if the Docker daemon responds but cannot
 * run containers.
 *
 * @throws ClusterUnavailableError if no such builder is installed
 */
export async function findDaemonlessBuilder(): Promise<Builder> {
  // When building as root, buildah and podman work in a chroot on the host network and need no namespaces.
  const isolation = ['--isolation', 'chroot', '--network', 'host', '--layers', '--pull=missing'];
  const options = [...isolation, ...(await ulimitFlags())];
  if (await findProgram('buildah')) return builder('buildah', options);
  if (await findProgram('podman')) return builder('podman', options);
  throw new ClusterUnavailableError(
    'no image builder is installed: apt-get install --no-install-recommends buildah (or docker, podman)',
  );
}

/** buildah 1.28 may lower its own limit of processes to this value before it applies --ulimit. */
const MAX_ULIMIT = 32_768;

/** Without these flags, current buildah raises the limits for RUN, which fails for root without CAP_SYS_RESOURCE. */
async function ulimitFlags(): Promise<string[]> {
  if (process.platform !== 'linux') return [];
  const limits = await readFile('/proc/self/limits', 'utf8');
  return Object.entries({ nofile: 'open files', nproc: 'processes' }).flatMap(([name, title]) => {
    const [, hard] = new RegExp(String.raw`^Max ${title} +\S+ +(\d+)`, 'm').exec(limits) ?? [];
    const limit = String(Math.min(Number(hard ?? Infinity), MAX_ULIMIT));
    return ['--ulimit', `${name}=${limit}:${limit}`];
  });
}

/** Whether a Docker daemon responds. The Docker client alone is not enough. */
export async function hasDocker(): Promise<boolean> {
  return (await dockerInfo()) !== undefined;
}

function dockerInfo(): Promise<string | undefined> {
  return runCommand('docker', 'info').catch(() => undefined);
}

function builder(name: Builder['name'], options: readonly string[]): Builder {
  return {
    name,
    async build({ tag, directory, file = 'Dockerfile', arguments: values = {}, architecture }) {
      await run(name, [
        'build',
        ...options,
        ...(architecture === undefined ? [] : ['--platform', `linux/${architecture}`]),
        ...['--tag', tag, '--file', `${directory}/${file}`],
        ...Object.entries(values).flatMap(([key, value]) => ['--build-arg', `${key}=${value}`]),
        directory,
      ]);
    },
    async save(tag, archive) {
      if (name === 'buildah') return run(name, ['push', tag, `docker-archive:${archive}:${tag}`]);
      // podman would save a short name as localhost/NAME, under which no kubelet finds the image.
      const saved = name === 'podman' ? qualifiedName(tag) : tag;
      if (saved !== tag) await run(name, ['tag', tag, saved]);
      return run(name, ['save', '--output', archive, saved]);
    },
    pushIndex: (index, images) =>
      name === 'docker' ? pushWithDocker(index, images) : pushManifestList(name, index, images),
  };
}

/** Adds the registry that Kubernetes assumes for a short image name. */
function qualifiedName(image: string): string {
  if (!image.includes('/')) return `docker.io/library/${image}`;
  return /^(localhost|[^/]*[.:][^/]*)\//.test(image) ? image : `docker.io/${image}`;
}

/** Docker can combine only images that are in the registry already. */
async function pushWithDocker(name: string, images: readonly string[]): Promise<string> {
  for (const image of images) await run('docker', ['push', image]);
  await run('docker', ['buildx', 'imagetools', 'create', '--tag', name, ...images]);
  const inspect = ['buildx', 'imagetools', 'inspect', '--format', '{{json .Manifest}}', name];
  return (JSON.parse(await runCommand('docker', ...inspect)) as { digest: string }).digest;
}

async function pushManifestList(
  command: 'buildah' | 'podman',
  name: string,
  images: readonly string[],
): Promise<string> {
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-push-'));
  const digestFile = join(temporary.path, 'digest');
  const list = `localhost/leasehold-${randomUUID()}`;
  const local = images.map((image) => `containers-storage:${image}`);
  await run(command, ['manifest', 'create', list, ...local]);
  const options = ['--all', '--rm', '--digestfile', digestFile];
  await run(command, ['manifest', 'push', ...options, list, `docker://${name}`]);
  return (await readFile(digestFile, 'utf8')).trim();
}

const overlayType = 0x794c7630;

async function run(command: string, args: readonly string[]): Promise<void> {
  // The kernel cannot mount overlayfs on overlayfs, and the root of a container is usually an overlayfs.
  const isOverlay = (await statfs('/')).type === overlayType;
  await runWithOutput(command, args, {
    env: { ...(isOverlay ? { STORAGE_DRIVER: 'vfs' } : {}), ...process.env },
  });
}
