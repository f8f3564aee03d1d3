import { createHash } from 'node:crypto';
import { copyFile, mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from './command.ts';

/** The sandbox image of every Pod. It is imported before the first Pod starts. */
export const PAUSE_IMAGE = 'leasehold.test/pause:1';

/**
 * Writes an image archive that containerd can import. The image contains one static program. The archive format is
 * simple, so no image builder is needed.
 */
export async function writePauseImage(program: string, archive: string): Promise<void> {
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-pause-'));
  const directory = temporary.path;
  await copyFile(program, join(directory, 'pause'));
  const layer = join(directory, 'layer.tar');
  await pack(layer, directory, 'pause');
  const image = join(directory, 'image');
  await mkdir(join(image, 'blobs/sha256'), { recursive: true });
  const put = (content: Buffer): Promise<Descriptor> => putBlob(image, content);

  const { digest, size } = await put(await readFile(layer));
  const configuration = await put(
    json({
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      os: 'linux',
      config: { Entrypoint: ['/pause'], User: '65535:65535' },
      rootfs: { type: 'layers', diff_ids: [digest] },
    }),
  );
  const manifest = await put(
    json({
      schemaVersion: 2,
      mediaType: 'application/vnd.oci.image.manifest.v1+json',
      config: { mediaType: 'application/vnd.oci.image.config.v1+json', ...configuration },
      layers: [{ mediaType: 'application/vnd.oci.image.layer.v1.tar', digest, size }],
    }),
  );
  const annotations = { 'io.containerd.image.name': PAUSE_IMAGE };
  const mediaType = 'application/vnd.oci.image.manifest.v1+json';
  await writeFile(
    join(image, 'index.json'),
    json({ schemaVersion: 2, manifests: [{ mediaType, ...manifest, annotations }] }),
  );
  await writeFile(join(image, 'oci-layout'), json({ imageLayoutVersion: '1.0.0' }));
  await pack(archive, image, '.');
}

interface Descriptor {
  readonly digest: string;
  readonly size: number;
}

async function putBlob(image: string, content: Buffer): Promise<Descriptor> {
  const hash = createHash('sha256').update(content).digest('hex');
  await writeFile(join(image, 'blobs/sha256', hash), content);
  return { digest: `sha256:${hash}`, size: content.length };
}

function json(value: object): Buffer {
  return Buffer.from(JSON.stringify(value));
}

async function pack(archive: string, directory: string, name: string): Promise<void> {
  await runCommand('tar', '--create', '--file', archive, '--directory', directory, name);
}
