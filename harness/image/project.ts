import { copyFile, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { currentCommit } from '../util/commit.ts';
import { VERSION } from '../../src/client/version.ts';
import { buildDriver, LANGUAGES } from '../clients/languages.ts';
import { runCommand } from '../node/command.ts';
import { type Architecture, type Builder, BUILDER_PLATFORM, HOST_ARCHITECTURE } from './builder.ts';
import { localBases, localNodeImage } from './local-bases.ts';

const projectDirectory = join(import.meta.dirname, '../..');

/** Set if the registries of the base images are unreachable. Equivalent base images are then built locally. */
const isWithoutRegistries = process.env.LEASEHOLD_LOCAL_BASES === '1';

/** Returns the build arguments that select the base images of the Dockerfile. */
export async function baseImages(
  builder: Builder,
  architecture?: Architecture,
): Promise<Record<string, string>> {
  return isWithoutRegistries ? localBases(builder, architecture) : {};
}

/** Returns the build arguments that select the platforms of the Dockerfile's stages. */
export function platformArguments(architecture: Architecture): Record<string, string> {
  return { BUILDER_PLATFORM, TARGETARCH: architecture, IMAGE_PLATFORM: `linux/${architecture}` };
}

/** Builds the image of this project from its Dockerfile. */
export async function buildProjectImage(
  builder: Builder,
  tag: string,
  architecture?: Architecture,
): Promise<void> {
  const bases = await baseImages(builder, architecture);
  const platforms = platformArguments(architecture ?? HOST_ARCHITECTURE);
  await builder.build({
    tag,
    directory: projectDirectory,
    architecture,
    arguments: { ...bases, ...platforms, VERSION, COMMIT: currentCommit() },
  });
}

/**
 * Builds an image with Python, Java and the test programs for the client libraries. The programs are at
 * `/drivers/LANGUAGE/driver`. It also has the compiled programs of harness/pods/holders. The build needs micromamba.
 *
 * @param projectImage - the result of `buildProjectImage`, from which the Node.js library is copied
 */
export async function buildClientsImage(
  builder: Builder,
  tag: string,
  projectImage: string,
): Promise<void> {
  await using context = await mkdtempDisposable(join(tmpdir(), 'leasehold-clients-image-'));
  const directory = context.path;
  await buildDrivers(join(directory, 'drivers'));
  await installPython(join(directory, 'python'));
  await copyFile(join(import.meta.dirname, 'clients.Dockerfile'), join(directory, 'Dockerfile'));
  const base = isWithoutRegistries ? { NODE_IMAGE: localNodeImage } : {};
  await builder.build({ tag, directory, arguments: { ...base, PROJECT_IMAGE: projectImage } });
}

/** Installs the content of `/opt/python` in the image of `buildClientsImage`. */
async function installPython(directory: string): Promise<void> {
  await runCommand(
    'micromamba',
    ...['create', '--quiet', '--yes', '--prefix', directory, '--relocate-prefix', '/opt/python'],
    ...['--override-channels', '--channel', 'conda-forge', 'python=3.15'],
  );
}

/**
 * Builds the content of `/drivers` in the image of `buildClientsImage`.
 *
 * @param root - the checkout that has the client libraries
 */
export async function buildDrivers(directory: string, root = projectDirectory): Promise<void> {
  await Promise.all(LANGUAGES.map((language) => buildDriver(language, directory, root)));
  await runCommand('bash', join(root, 'harness/pods/holders/build.sh'), directory);
}

/**
 * Builds the image of examples/Dockerfile.
 *
 * @param projectImage - the result of `buildProjectImage`, which is its base
 */
export async function buildExamplesImage(
  builder: Builder,
  tag: string,
  projectImage: string,
): Promise<void> {
  const directory = join(projectDirectory, 'examples');
  const base = isWithoutRegistries ? { NODE_IMAGE: localNodeImage } : {};
  await builder.build({ tag, directory, arguments: { ...base, LEASEHOLD_IMAGE: projectImage } });
}

/** Builds the image of a copy of examples/controller. */
export async function buildControllerImage(
  builder: Builder,
  tag: string,
  directory: string,
): Promise<void> {
  const base = isWithoutRegistries ? { NODE_IMAGE: localNodeImage } : {};
  await builder.build({ tag, directory, arguments: base });
}
