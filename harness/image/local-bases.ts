import { access, cp, mkdir, mkdtemp, mkdtempDisposable, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { cacheRoot } from '../cluster/binaries.ts';
import { ClusterUnavailableError } from '../cluster/errors.ts';
import { runCommand } from '../node/command.ts';
import { findProgram, missingPackages } from '../node/packages.ts';
import { type Architecture, type Builder, BUILDER_PLATFORM, HOST_ARCHITECTURE } from './builder.ts';

export const localNodeImage = 'localhost/leasehold-base/node:26-trixie';

/**
 * Builds substitutes for the Dockerfile's base images, from Debian packages and this machine's Node.js. Do not publish
 * the resulting images: they are not signed.
 *
 * @returns the build arguments that select these base images
 */
export async function localBases(
  builder: Builder,
  architecture = HOST_ARCHITECTURE,
): Promise<Record<string, string>> {
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-base-'));
  const directory = temporary.path;
  await cp(await debian(), join(directory, 'debian.tar'));
  await cp(process.execPath, join(directory, 'node'));
  await cp(npmDirectory(), join(directory, 'npm'), { recursive: true, dereference: true });
  await cp('/etc/ssl/certs/ca-certificates.crt', join(directory, 'authorities.crt'));
  for (const file of ['local-build.Dockerfile', 'local-runtime.Dockerfile']) {
    await cp(join(import.meta.dirname, file), join(directory, file));
  }
  await builder.build({ tag: localNodeImage, directory, file: 'local-build.Dockerfile' });
  const runtimeTag = `localhost/leasehold-base/runtime:13-${architecture}`;
  await builder.build({
    architecture,
    tag: runtimeTag,
    directory,
    file: 'local-runtime.Dockerfile',
    arguments: { BUILD: localNodeImage, BUILDER_PLATFORM, ARCHITECTURE: architecture },
  });
  const node =
    architecture === HOST_ARCHITECTURE ? localNodeImage : await foreignNode(builder, architecture);
  return { BUILD_IMAGE: localNodeImage, NODE_IMAGE: node, BASE_IMAGE: runtimeTag };
}

/** Builds an image with this version of Node.js for another architecture, from the npm registry. */
async function foreignNode(builder: Builder, architecture: Architecture): Promise<string> {
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-base-'));
  const directory = temporary.path;
  const name = `node-linux-${architecture === 'amd64' ? 'x64' : architecture}`;
  const { node: version } = process.versions;
  await runCommand('npm', 'pack', '--pack-destination', directory, `${name}@${version}`);
  const tarball = join(directory, `${name}-${version}.tgz`);
  await runCommand('tar', '--extract', '--file', tarball, '--directory', directory);
  await cp(join(import.meta.dirname, 'local-node.Dockerfile'), join(directory, 'Dockerfile'));
  const tag = `${localNodeImage}-${architecture}`;
  await builder.build({ tag, directory, architecture });
  return tag;
}

/** Returns the path of a tar archive with a minimal Debian system, which is built once. */
async function debian(): Promise<string> {
  const archive = join(cacheRoot(), 'debian-trixie.tar');
  if (await exists(archive)) return archive;
  if ((await findProgram('debootstrap')) === undefined) throw missingPackages(['debootstrap']);
  process.stderr.write('making a small Debian once, about a minute\n');
  await mkdir(cacheRoot(), { recursive: true });
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-debian-'));
  const unfinished = `${archive}.${process.pid}`;
  try {
    const root = join(directory, 'root');
    const options = ['--variant=minbase', '--include=ca-certificates'];
    await runCommand('debootstrap', ...options, 'trixie', root);
    const args = ['--exclude=./var/cache/apt/archives/*.deb', '--exclude=./dev/*', '.'];
    await runCommand('tar', '--create', '--file', unfinished, '--directory', root, ...args);
    await rename(unfinished, archive);
  } finally {
    await rm(unfinished, { force: true });
    await rm(directory, { recursive: true, force: true });
  }
  return archive;
}

function npmDirectory(): string {
  const program = process.env.npm_execpath;
  if (program === undefined || !program.endsWith('npm-cli.js')) {
    throw new ClusterUnavailableError('cannot find npm: start the image build with npm run');
  }
  return dirname(dirname(program));
}

async function exists(path: string): Promise<boolean> {
  try {
    await access(path);
    return true;
  } catch {
    return false;
  }
}
