import { statfs } from 'node:fs/promises';
import { ClusterUnavailableError } from '../cluster/errors.ts';
import { runWithOutput, runCommand } from '../node/command.ts';
import { findProgram } from '../node/packages.ts';

interface ImageBuild {
  readonly tag: string;
  readonly directory: string;
  /** Relative to `directory`. Default: `Dockerfile`. */
  readonly file?: string;
  readonly arguments?: Readonly<Record<string, string>>;
}

/** A tool that builds container images on this machine. */
export interface Builder {
  readonly name: 'docker' | 'buildah' | 'podman';
  /** Builds an image, and forwards the build tool's output to stderr. */
  build(build: ImageBuild): Promise<void>;
  /** Writes the image as `docker save` does. */
  save(tag: string, archive: string): Promise<void>;
}

export const dockerBuilder: Builder = builder('docker', [], ['docker', 'save', '--output']);

/** @throws ClusterUnavailableError if no builder is installed */
export async function findBuilder(): Promise<Builder> {
  if (await hasDocker()) return dockerBuilder;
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
  if (await findProgram('buildah')) return builder('buildah', isolation, undefined);
  if (await findProgram('podman')) {
    return builder('podman', isolation, ['podman', 'save', '--output']);
  }
  throw new ClusterUnavailableError(
    'no image builder is installed: apt-get install --no-install-recommends buildah (or docker, podman)',
  );
}

/** Whether a Docker daemon responds. The Docker client alone is not enough. */
export async function hasDocker(): Promise<boolean> {
  if ((await findProgram('docker')) === undefined) return false;
  try {
    await runCommand('docker', 'info');
    return true;
  } catch {
    return false;
  }
}

function builder(
  name: Builder['name'],
  options: readonly string[],
  save: readonly string[] | undefined,
): Builder {
  return {
    name,
    async build({ tag, directory, file = 'Dockerfile', arguments: values = {} }) {
      await run(name, [
        'build',
        ...options,
        ...['--tag', tag, '--file', `${directory}/${file}`],
        ...Object.entries(values).flatMap(([key, value]) => ['--build-arg', `${key}=${value}`]),
        directory,
      ]);
    },
    async save(tag, archive) {
      if (save === undefined) await run(name, ['push', tag, `docker-archive:${archive}:${tag}`]);
      else await run(save[0] ?? name, [...save.slice(1), archive, tag]);
    },
  };
}

const overlayType = 0x794c7630;

async function run(command: string, args: readonly string[]): Promise<void> {
  // The kernel cannot mount overlayfs on overlayfs, and the root of a container is usually an overlayfs.
  const isOverlay = (await statfs('/')).type === overlayType;
  await runWithOutput(command, args, {
    env: { ...(isOverlay ? { STORAGE_DRIVER: 'vfs' } : {}), ...process.env },
  });
}
