import { createHash } from 'node:crypto';
import { cp, mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ClusterUnavailableError, runMain } from '../harness/cluster/errors.ts';
import { findHelm } from '../harness/helm/helm.ts';
import { ROOT } from '../harness/util/root.ts';
import { ARCHITECTURES, type Builder, findBuilder } from '../harness/image/builder.ts';
import { buildProjectImage } from '../harness/image/project.ts';
import { runCommand, runWithOutput } from '../harness/node/command.ts';
import { findProgram } from '../harness/node/packages.ts';
import { VERSION } from '../src/client/version.ts';
import { archivePath, savePushedImage } from './release/archives.ts';
import { type Helm, packageChart } from './release/chart.ts';
import { buildJars, buildWheel, requireClientTools } from './release/clients.ts';
import { registryProblem } from './release/registry.ts';

const usage = `Usage: npm run release -- [--registry <host[/path]>] [--no-clients]

Builds the npm package, the chart, plain manifests, the images for amd64 and
arm64, the wheel and the jars into the folder release/, with checksums.
Needs Helm, and Docker with buildx, buildah or podman.

  --registry <host[/path]>  push the image to <host[/path]>/leasehold, and a
                            chart that uses it to <host[/path]>/charts/leasehold.
                            Log in first, with Helm too: helm registry login
                            On Amazon ECR, first create both repositories.
                            The image archives then need skopeo.
  --no-clients              leave out the wheel and the jars, which need Python,
                            a JDK and Maven
`;

const directory = join(ROOT, 'release');

async function main(): Promise<void> {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      registry: { type: 'string' },
      clients: { type: 'boolean', default: true },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) {
    process.stdout.write(usage);
    return;
  }
  const { registry, clients } = values;
  // Report all that can be known before the slow builds start.
  const problem = registry === undefined ? undefined : registryProblem(registry);
  if (problem !== undefined) throw new ClusterUnavailableError(problem);
  const hasSkopeo = (await findProgram('skopeo')) !== undefined;
  if (registry !== undefined && !hasSkopeo) {
    process.stderr.write(
      'warning: skopeo is not in the PATH, so release/ gets no image archives\n',
    );
  }
  if (clients) await requireClientTools();
  const helm = await requireHelm();
  const builder = await findBuilder();
  await runWithOutput('npm', ['run', '--silent', 'version:check'], { cwd: ROOT });

  await rm(directory, { recursive: true, force: true });
  await mkdir(directory);
  await runWithOutput('npm', ['pack', '--silent', '--pack-destination', directory], { cwd: ROOT });
  await cp(join(ROOT, 'dist/sbom.cdx.json'), join(directory, `leasehold-${VERSION}.cdx.json`));
  if (clients) {
    await buildWheel(directory);
    await buildJars(directory);
  }
  if (registry === undefined) {
    await buildArchives(builder);
    await packageChart(helm, directory, undefined);
    process.stdout.write(`${await writeChecksums()}
Nothing was pushed. For a chart that points to its image, run:

  npm run release -- --registry registry.example.com
`);
    return;
  }

  const repository = `${registry}/leasehold`;
  const images = await buildImages(builder, `${repository}:${VERSION}`);
  // Push last, so that a failed build publishes nothing.
  const digest = await builder.pushIndex(`${repository}:${VERSION}`, images);
  if (hasSkopeo) await savePushedImage({ repository, digest }, directory);
  const chart = await packageChart(helm, directory, { repository, digest });
  await helm(['push', chart, `oci://${registry}/charts`]);
  await writeFile(join(directory, 'image.txt'), `${repository}@${digest}\n`);
  process.stdout.write(`${await writeChecksums()}
Pushed the image and the chart. To install them:

  helm install leasehold oci://${registry}/charts/leasehold \\
    --version ${VERSION} -n leasehold --create-namespace
`);
}

async function requireHelm(): Promise<Helm> {
  const installed = await findProgram('helm');
  if (installed === undefined && (await findProgram('go')) === undefined) {
    throw new ClusterUnavailableError(
      'helm is not in the PATH: see https://helm.sh/docs/intro/install/',
    );
  }
  const program = installed ?? (await findHelm());
  return (args) => runCommand(program, ...args);
}

/** Builds and saves the images for a chart that pins no digest, under the name that this chart uses. */
async function buildArchives(builder: Builder): Promise<void> {
  const name = `leasehold:${VERSION}`;
  for (const architecture of ARCHITECTURES) {
    await buildProjectImage(builder, name, architecture);
    await builder.save(name, archivePath(directory, architecture));
  }
}

/** Builds an image for each architecture, and returns their names. */
async function buildImages(builder: Builder, name: string): Promise<string[]> {
  const images: string[] = [];
  for (const architecture of ARCHITECTURES) {
    await buildProjectImage(builder, `${name}-${architecture}`, architecture);
    images.push(`${name}-${architecture}`);
  }
  return images;
}

/** Writes a file for `sha256sum --check`, and returns a list of the release's files. */
async function writeChecksums(): Promise<string> {
  const names = (await readdir(directory)).sort();
  let lines = '';
  for (const name of names) {
    const hash = createHash('sha256').update(await readFile(join(directory, name)));
    lines += `${hash.digest('hex')}  ${name}\n`;
  }
  await writeFile(join(directory, 'SHA256SUMS'), lines);
  return [...names, 'SHA256SUMS'].map((name) => `release/${name}\n`).join('');
}

await runMain(main);
