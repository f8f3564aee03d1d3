import { copyFile, mkdtempDisposable, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildDriver, LANGUAGES } from '../clients/languages.ts';
import type { Builder } from './builder.ts';
import { localBases, localNodeImage } from './local-bases.ts';

const projectDirectory = join(import.meta.dirname, '../..');

/** Set if the registries of the base images are unreachable. Equivalent base images are then built locally. */
const isWithoutRegistries = process.env.LEASEHOLD_LOCAL_BASES === '1';

/** Builds the image of this project from its Dockerfile. */
export async function buildProjectImage(builder: Builder, tag: string): Promise<void> {
  const bases = isWithoutRegistries ? await localBases(builder) : {};
  const manifest = await readFile(join(projectDirectory, 'package.json'), 'utf8');
  const { version } = JSON.parse(manifest) as { version: string };
  await builder.build({
    tag,
    directory: projectDirectory,
    arguments: { ...bases, VERSION: version },
  });
}

/**
 * Builds an image with Python, Java and the test programs for the client libraries. The programs are at
 * `/drivers/LANGUAGE/driver`. Call `buildProjectImage` first, because both images use the same Node.js base image.
 */
export async function buildClientsImage(builder: Builder, tag: string): Promise<void> {
  await using context = await mkdtempDisposable(join(tmpdir(), 'leasehold-clients-image-'));
  const directory = context.path;
  await Promise.all(LANGUAGES.map((language) => buildDriver(language, join(directory, 'drivers'))));
  await copyFile(join(import.meta.dirname, 'clients.Dockerfile'), join(directory, 'Dockerfile'));
  const base = isWithoutRegistries ? { NODE_IMAGE: localNodeImage } : {};
  await builder.build({ tag, directory, arguments: base });
}
