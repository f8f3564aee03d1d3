import { cp, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chart } from '../../harness/helm/helm.ts';
import { ROOT } from '../../harness/util/root.ts';
import { VERSION } from '../../src/client/version.ts';
import { plainManifests } from '../chart/generated.ts';

export interface PushedImage {
  readonly repository: string;
  readonly digest: string;
}

/** Runs Helm, and resolves with its stdout. */
export type Helm = (args: readonly string[]) => Promise<string>;

/**
 * Writes the packaged chart and the plain manifests into a directory, and returns the path of the chart.
 *
 * @param image - the image that both use by default
 */
export async function packageChart(
  helm: Helm,
  directory: string,
  image: PushedImage | undefined,
): Promise<string> {
  await using copy = await mkdtempDisposable(join(tmpdir(), 'leasehold-chart-'));
  await cp(join(ROOT, chart), copy.path, { recursive: true });
  if (image !== undefined) {
    const { repository, digest } = image;
    await replace(join(copy.path, 'values.yaml'), /(?<=^ {2}repository: )leasehold$/m, repository);
    // The template `leasehold.releasedDigest` reads this annotation.
    const annotation = `  image: ${repository}:${VERSION}@${digest}\n`;
    await replace(join(copy.path, 'Chart.yaml'), /(?<=^annotations:\n)/m, annotation);
  }
  await helm(['package', copy.path, '--destination', copy.path]);
  // Helm and npm would give their archives the same name.
  const archive = join(directory, `leasehold-chart-${VERSION}.tgz`);
  await cp(join(copy.path, `leasehold-${VERSION}.tgz`), archive);
  const manifests = await plainManifests(archive, helm);
  await writeFile(join(directory, `leasehold-${VERSION}.yaml`), manifests);
  return archive;
}

/** Edits the text instead of the parsed YAML, to keep the comments for `helm show values`. */
async function replace(file: string, pattern: RegExp, replacement: string): Promise<void> {
  const text = await readFile(file, 'utf8');
  if (!pattern.test(text)) throw new Error(`${file} lacks ${String(pattern)}`);
  await writeFile(file, text.replace(pattern, replacement));
}
