import { mkdir, mkdtempDisposable, readFile, readdir, rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ARCHITECTURES, type Architecture } from '../../harness/image/builder.ts';
import { runCommand, runWithOutput } from '../../harness/node/command.ts';
import { VERSION } from '../../src/client/version.ts';
import type { PushedImage } from './chart.ts';

const OCI_INDEX = 'application/vnd.oci.image.index.v1+json';

interface Descriptor {
  readonly digest: string;
  readonly platform?: { readonly architecture: string };
}

interface Index {
  readonly mediaType?: string;
  readonly manifests: readonly Descriptor[];
}

interface Manifest {
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

export function archivePath(directory: string, architecture: Architecture): string {
  return join(directory, `leasehold-${VERSION}-image-${architecture}.tar`);
}

/**
 * Writes archives with the digest of the pushed image. They are downloaded, because the digest covers the layers as the
 * push compressed them.
 *
 * Each archive is an OCI layout with all architectures, since an import with `--all-platforms`, as by kind, fails on a
 * missing blob. The archives differ in `manifest.json`, which selects the image for `docker load`.
 */
export async function savePushedImage(image: PushedImage, directory: string): Promise<void> {
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-archive-'));
  const layout = temporary.path;
  const read = (blob: Descriptor): Promise<string> => readFile(join(layout, pathOf(blob)), 'utf8');
  const write = (name: string, content: object): Promise<void> =>
    writeFile(join(layout, name), JSON.stringify(content));
  await downloadBlobs(image, layout);

  const { repository, digest } = image;
  const tag = `${repository}:${VERSION}`;
  const index = await read(image);
  const { mediaType = OCI_INDEX, manifests } = JSON.parse(index) as Index;
  // containerd looks up a pinned image by the name REPOSITORY@DIGEST, which an import does not derive from the tag.
  const names = [tag, `${repository}@${digest}`].map((name) => ({
    mediaType,
    digest,
    size: Buffer.byteLength(index),
    annotations: { 'io.containerd.image.name': name, 'org.opencontainers.image.ref.name': name },
  }));
  await write('index.json', { schemaVersion: 2, mediaType: OCI_INDEX, manifests: names });
  await write('oci-layout', { imageLayoutVersion: '1.0.0' });

  for (const architecture of ARCHITECTURES) {
    const manifest = manifests.find(({ platform }) => platform?.architecture === architecture);
    if (manifest === undefined) throw new Error(`${tag} has no image for ${architecture}`);
    const { config, layers } = JSON.parse(await read(manifest)) as Manifest;
    await write('manifest.json', [
      { Config: pathOf(config), RepoTags: [tag], Layers: layers.map(pathOf) },
    ]);
    const archive = archivePath(directory, architecture);
    const files = ['oci-layout', 'index.json', 'manifest.json', 'blobs'];
    await runCommand('tar', '--create', '--file', archive, '--directory', layout, ...files);
  }
}

async function downloadBlobs(image: PushedImage, layout: string): Promise<void> {
  const download = join(layout, 'download');
  const source = `docker://${image.repository}@${image.digest}`;
  // With `oci:`, skopeo would convert manifests of Docker's format, which changes their digests.
  await runWithOutput('skopeo', ['copy', '--all', '--retry-times', '3', source, `dir:${download}`]);
  await mkdir(join(layout, 'blobs/sha256'), { recursive: true });
  await rename(join(download, 'manifest.json'), join(layout, pathOf(image)));
  for (const file of await readdir(download)) {
    const [, hash] = /^([\da-f]{64})(\.manifest\.json)?$/.exec(file) ?? [];
    if (hash !== undefined) await rename(join(download, file), join(layout, 'blobs/sha256', hash));
  }
}

function pathOf({ digest }: Descriptor): string {
  return `blobs/${digest.replace(':', '/')}`;
}
