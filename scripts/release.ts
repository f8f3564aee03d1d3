import { createHash } from 'node:crypto';
import { cp, mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ClusterUnavailableError, runMain } from '../harness/cluster/errors.ts';
import { findHelm, root } from '../harness/helm/helm.ts';
import { ARCHITECTURES, type Builder, findBuilder } from '../harness/image/builder.ts';
import { buildProjectImage } from '../harness/image/project.ts';
import { runCommand, runWithOutput } from '../harness/node/command.ts';
import { findProgram } from '../harness/node/packages.ts';
import { VERSION } from '../src/client/version.ts';
import { type Helm, packageChart } from './release/chart.ts';
import { buildJars, buildWheel, requireClientTools } from './release/clients.ts';

const usage = `Usage: npm run release -- [--registry <host[/path]>] [--no-clients]

Builds the npm package, the chart, plain manifests, the images for amd64 and
arm64, the wheel and the jars into the folder release/, with checksums.
Needs Helm, and Docker with buildx, buildah or podman.

  --registry <host[/path]>  push the image to <host[/path]>/leasehold, and a
                            chart that uses it to <host[/path]>/charts/leasehold.
                            Log in first, with Helm too: helm registry login
  --no-clients              leave out the wheel and the jars, which need Python,
                            a JDK and Maven
`;

const directory = join(root, 'release');
/** A host and an optional path. Without a dot or port, Docker would push to Docker Hub, and Helm to that host. */
const REGISTRY = /^(localhost|[a-z\d-]+(?=[.:]))(\.[a-z\d-]+)*(:\d+)?(\/[a-z\d][a-z\d._-]*)*$/;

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
  if (registry !== undefined && !REGISTRY.test(registry)) {
    throw new ClusterUnavailableError(
      `--registry must be a host with an optional path, such as registry.example.com/team, and is "${registry}"`,
    );
  }
  if (clients) await requireClientTools();
  const helm = await requireHelm();
  const builder = await findBuilder();
  await runWithOutput('npm', ['run', '--silent', 'version:check'], { cwd: root });

  await rm(directory, { recursive: true, force: true });
  await mkdir(directory);
  await runWithOutput('npm', ['pack', '--silent', '--pack-destination', directory], { cwd: root });
  await cp(join(root, 'dist/sbom.cdx.json'), join(directory, `leasehold-${VERSION}.cdx.json`));
  if (clients) {
    await buildWheel(directory);
    await buildJars(directory);
  }
  const repository = registry === undefined ? 'leasehold' : `${registry}/leasehold`;
  const images = await buildImages(builder, `${repository}:${VERSION}`);
  if (registry === undefined) {
    await packageChart(helm, directory, undefined);
    process.stdout.write(`${await writeChecksums()}
Nothing was pushed. For a chart that points to its image, run:

  npm run release -- --registry registry.example.com
`);
    return;
  }

  // Push last, so that a failed build publishes nothing.
  const digest = await builder.pushIndex(`${repository}:${VERSION}`, images);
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

/** Builds and saves an image for each architecture, and returns their names. */
async function buildImages(builder: Builder, name: string): Promise<string[]> {
  const images: string[] = [];
  for (const architecture of ARCHITECTURES) {
    // Each archive has the name that the chart uses, so that nodes without a registry can import it.
    await buildProjectImage(builder, name, architecture);
    await builder.save(name, join(directory, `leasehold-${VERSION}-image-${architecture}.tar`));
    await builder.tag(name, `${name}-${architecture}`);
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
