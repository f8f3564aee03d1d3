/**
 * `npm run e2e` runs the end-to-end tests on a cluster that has nodes:
 *
 * - By default, it starts a single node on the local host.
 * - With `--kind`, it uses the cluster of `npm run kind`.
 * - With LEASEHOLD_E2E_KUBECONFIG, it uses that cluster. Its nodes must have LEASEHOLD_E2E_IMAGE or be able to pull it.
 *
 * `--node-failures` runs only the scenarios in which a node fails, `--release` only the test of `npm run release`, and
 * `--argo-cd` only the tests with Argo CD. `--all` runs these and all other scenarios.
 * Other arguments are passed to vitest.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findKubectl } from '../../harness/cluster/binaries.ts';
import { ClusterProcessError, ClusterUnavailableError } from '../../harness/cluster/errors.ts';
import { type Builder, dockerBuilder, findDaemonlessBuilder } from '../../harness/image/builder.ts';
import { buildClientsImage, buildProjectImage } from '../../harness/image/project.ts';
import { ensureCluster, loadImage, requireTools } from '../../harness/kind/kind.ts';
import { startNodes } from '../../harness/node/node.ts';
import { findHostPrograms } from '../../harness/node/packages.ts';
import { type E2eEnvironment, surroundingsVariable } from '../../harness/pods/surroundings.ts';

const KIND_FLAG = '--kind';
const ALL_FLAG = '--all';
/** Flags that select a folder of this suite, including its long tests. */
const FOLDER_FLAGS = ['--argo-cd', '--node-failures', '--release'];
const args = process.argv.slice(2);
const image = 'leasehold.test/leasehold:e2e';
const publicPython = 'docker.io/library/python:3-slim';
const clientsImage = 'leasehold.test/clients:e2e';
/** The limit for the unpacked image size that docs/operations/install.md states. */
const maxMegabytes = 200;
/** Aborts on SIGINT or SIGTERM. The script then cleans up and exits. */
const interruption = new AbortController();
const interrupted = interruption.signal;
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    interruption.abort(new ClusterUnavailableError('interrupted'));
  });
}

/**
 * Creates or reuses the kind cluster, and loads the image into it. The cluster keeps running after the tests, so that
 * the next run can reuse it.
 */
async function startOnKind(directory: string): Promise<E2eEnvironment> {
  const tools = await requireTools();
  const kubeconfig = await ensureCluster();
  await loadImage(await buildImage(dockerBuilder, directory));
  return { ...tools, kubeconfig, image, python: publicPython };
}

/** @param cleanup - collects the resources to dispose of after the suite */
async function start(
  directory: string,
  cleanup: AsyncDisposableStack,
): Promise<Omit<E2eEnvironment, 'kubectl'>> {
  const { LEASEHOLD_E2E_KUBECONFIG: kubeconfig, LEASEHOLD_E2E_IMAGE: given } = process.env;
  if (kubeconfig !== undefined) {
    // Require the form REPOSITORY:TAG, because the chart takes the repository and the tag as separate values.
    if (given === undefined || !/^[^@]+:[^:/@]+$/.test(given)) {
      throw new ClusterUnavailableError(
        'set LEASEHOLD_E2E_IMAGE to an image that the nodes can pull, as REPOSITORY:TAG',
      );
    }
    return { kubeconfig, image: given, python: publicPython };
  }
  // Report missing prerequisites before the slow builds start.
  await findHostPrograms();
  const builder = await findDaemonlessBuilder();
  const archive = await buildImage(builder, directory);
  const clientsArchive = join(directory, 'clients.tar');
  await buildClientsImage(builder, clientsImage, image);
  await builder.save(clientsImage, clientsArchive);
  const archives = [archive, clientsArchive];
  const { cluster, nodes } = cleanup.use(await startNodes({ archives }));
  const [{ podLogs, kubelet }] = nodes;
  return {
    kubeconfig: cluster.kubeconfigPath,
    image,
    python: clientsImage,
    clients: clientsImage,
    node: { kubelet: await kubelet.processIds(), podLogs, archives },
  };
}

async function buildImage(builder: Builder, directory: string): Promise<string> {
  const archive = join(directory, 'image.tar');
  await buildProjectImage(builder, image);
  await builder.save(image, archive);
  const megabytes = (await stat(archive)).size / 1e6;
  process.stderr.write(`the image has ${megabytes.toFixed(0)} MB\n`);
  if (megabytes >= maxMegabytes) {
    throw new Error(`the image must be smaller than ${maxMegabytes} MB`);
  }
  return archive;
}

/** Runs the suite; resolves with its exit code. */
async function runSuite(path: string, hasLocalNode: boolean): Promise<number> {
  const vitestArgs = args.filter((arg) => ![KIND_FLAG, ALL_FLAG, ...FOLDER_FLAGS].includes(arg));
  const folders = FOLDER_FLAGS.filter((flag) => args.includes(flag));
  vitestArgs.unshift(...folders.map((flag) => `e2e/${flag.slice('--'.length)}/`));
  if (folders.length === 0 && !args.includes(ALL_FLAG))
    vitestArgs.push('--exclude', '**/*.long.test.ts');
  // These tests freeze a kubelet or start their own nodes, which is only possible locally.
  if (!hasLocalNode)
    vitestArgs.push(
      '--exclude',
      '**/{alive,controller.long,examples-image.long,rollout-writes.long}.test.ts',
      '--exclude',
      '**/{argo-cd,node-failures,release}/*',
    );
  const vitest = spawn('vitest', ['run', '--project', 'e2e', ...vitestArgs], {
    stdio: 'inherit',
    env: { ...process.env, [surroundingsVariable]: path },
  });
  interrupted.addEventListener('abort', () => vitest.kill('SIGTERM'));
  const [status] = (await once(vitest, 'close')) as [number | null];
  return status ?? 1;
}

async function main(directory: string): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const surroundings = args.includes(KIND_FLAG)
    ? await startOnKind(directory)
    : { ...(await start(directory, cleanup)), kubectl: await findKubectl() };
  const path = join(directory, 'surroundings.json');
  await writeFile(path, JSON.stringify(surroundings));
  process.exitCode = interrupted.aborted
    ? 1
    : await runSuite(path, surroundings.node !== undefined);
}

const directory = await mkdtemp(join(tmpdir(), 'leasehold-e2e-'));
try {
  await main(directory);
} catch (error) {
  if (error instanceof ClusterUnavailableError) {
    process.stderr.write(`NO END-TO-END TESTS: ${error.message}\n`);
  } else if (error instanceof ClusterProcessError) {
    process.stderr.write(`${error.message}\n`);
  } else throw error;
  process.exitCode = 1;
} finally {
  await rm(directory, { recursive: true, force: true });
}
