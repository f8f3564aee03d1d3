/** The kind cluster of `npm run kind` and `npm run e2e -- --kind`. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { textOf } from '../../src/util/errors.ts';
import { cacheRoot } from '../cluster/binaries.ts';
import { ClusterUnavailableError } from '../cluster/errors.ts';
import { hasDocker } from '../image/builder.ts';
import { runWithOutput, runCommand } from '../node/command.ts';
import { findProgram } from '../node/packages.ts';

const CLUSTER_NAME = 'leasehold';
const CONFIG = join(import.meta.dirname, 'cluster.yaml');
/** The chart's `operator.podLocks` needs this minor version of Kubernetes 1. */
const MIN_MINOR = 30;
const START_TIMEOUT_MS = 120_000;
const POLL_MS = 1_000;
const START_OVER = 'npm run kind -- --delete';
const INSTALL_GUIDES = {
  docker: 'https://docs.docker.com/get-docker/',
  kind: 'https://kind.sigs.k8s.io/docs/user/quick-start/',
  kubectl: 'https://kubernetes.io/docs/tasks/tools/',
  helm: 'https://helm.sh/docs/intro/install/',
};

/**
 * The directory for the kind cluster's own kubeconfig. With the default kubeconfig, kind would switch the user's
 * current context.
 */
export const STATE_DIRECTORY = join(cacheRoot(), 'kind');
const KUBECONFIG = join(STATE_DIRECTORY, 'kubeconfig');
const CLUSTER_FLAGS = ['--name', CLUSTER_NAME, '--kubeconfig', KUBECONFIG];

async function requireProgram(name: keyof typeof INSTALL_GUIDES): Promise<string> {
  const path = await findProgram(name);
  if (path !== undefined) return path;
  throw new ClusterUnavailableError(`${name} is not in the PATH: see ${INSTALL_GUIDES[name]}`);
}

async function requireKind(): Promise<void> {
  await requireProgram('docker');
  await requireProgram('kind');
  if (!(await hasDocker())) {
    throw new ClusterUnavailableError(
      'cannot reach the Docker daemon: start it, or run "docker info" to see why',
    );
  }
}

/**
 * Checks all prerequisites, and returns the paths of the user's kubectl and Helm.
 *
 * @throws ClusterUnavailableError that names the first missing prerequisite
 */
export async function requireTools(): Promise<{ kubectl: string; helm: string }> {
  await requireKind();
  return { kubectl: await requireProgram('kubectl'), helm: await requireProgram('helm') };
}

/**
 * Creates the cluster, or starts it if it is stopped. Returns the path of its kubeconfig.
 *
 * @throws ClusterUnavailableError if the cluster does not become ready, or its Kubernetes is too old
 */
export async function ensureCluster(): Promise<string> {
  await mkdir(STATE_DIRECTORY, { recursive: true });
  const clusters = (await runCommand('kind', 'get', 'clusters')).split('\n');
  if (clusters.includes(CLUSTER_NAME)) {
    process.stderr.write(
      `Reusing the kind cluster "${CLUSTER_NAME}". To start over: ${START_OVER}\n`,
    );
    await startStoppedNodes();
    await runCommand('kind', 'export', 'kubeconfig', ...CLUSTER_FLAGS);
    await untilReady();
  } else {
    const flags = [...CLUSTER_FLAGS, '--config', CONFIG, '--wait', '5m'];
    await runWithOutput('kind', ['create', 'cluster', ...flags]);
  }
  await checkVersion();
  return KUBECONFIG;
}

/** kind lists a cluster even if its containers are stopped, for example after a restart of Docker. */
async function startStoppedNodes(): Promise<void> {
  const filters = [`label=io.x-k8s.kind.cluster=${CLUSTER_NAME}`, 'status=exited'];
  const flags = filters.flatMap((filter) => ['--filter', filter]);
  const stopped = (await runCommand('docker', 'ps', '--all', '--quiet', ...flags)).match(/\S+/g);
  if (!stopped) return;
  process.stderr.write('The cluster is stopped. Starting it ...\n');
  await runCommand('docker', 'start', ...stopped);
}

function getFromApiServer(path: string): Promise<string> {
  const flags = ['--kubeconfig', KUBECONFIG, '--request-timeout', '10s'];
  return runCommand('kubectl', 'get', '--raw', path, ...flags);
}

async function untilReady(): Promise<void> {
  const deadline = performance.now() + START_TIMEOUT_MS;
  for (;;) {
    try {
      await getFromApiServer('/readyz');
      return;
    } catch (error) {
      if (performance.now() > deadline) {
        throw new ClusterUnavailableError(
          `${textOf(error)}\nThe kind cluster "${CLUSTER_NAME}" is not ready. To start over: ${START_OVER}`,
        );
      }
    }
    await delay(POLL_MS);
  }
}

/** Helm would reject an old version too, but only after the image build, which takes minutes. */
async function checkVersion(): Promise<void> {
  const { gitVersion } = JSON.parse(await getFromApiServer('/version')) as { gitVersion: string };
  if (Number(gitVersion.split('.')[1]) >= MIN_MINOR) return;
  throw new ClusterUnavailableError(
    `the kind cluster "${CLUSTER_NAME}" runs Kubernetes ${gitVersion}, but 1.${MIN_MINOR} or later is needed: upgrade kind, then delete the cluster with "${START_OVER}"`,
  );
}

/**
 * Loads an image into the nodes of the kind cluster.
 *
 * @param archive - a file in the format of `docker save`
 */
export async function loadImage(archive: string): Promise<void> {
  await runWithOutput('kind', ['load', 'image-archive', archive, '--name', CLUSTER_NAME]);
}

export async function deleteCluster(): Promise<void> {
  await requireKind();
  await runWithOutput('kind', ['delete', 'cluster', ...CLUSTER_FLAGS]);
  await rm(STATE_DIRECTORY, { recursive: true, force: true });
}
