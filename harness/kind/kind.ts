/** The kind cluster of `npm run kind` and `npm run e2e -- --kind`. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { cacheRoot } from '../cluster/binaries.ts';
import { ClusterUnavailableError } from '../cluster/errors.ts';
import { hasDocker } from '../image/builder.ts';
import { runWithOutput, runCommand } from '../node/command.ts';
import { findProgram } from '../node/packages.ts';

const CLUSTER_NAME = 'leasehold';
const CONFIG = join(import.meta.dirname, 'cluster.yaml');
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

/** Creates the cluster unless it exists, and returns the path of its kubeconfig. */
export async function ensureCluster(): Promise<string> {
  await mkdir(STATE_DIRECTORY, { recursive: true });
  const clusters = (await runCommand('kind', 'get', 'clusters')).split('\n');
  if (clusters.includes(CLUSTER_NAME)) {
    process.stderr.write(
      `Reusing the kind cluster "${CLUSTER_NAME}". To start over: npm run kind -- --delete\n`,
    );
    await runCommand('kind', 'export', 'kubeconfig', ...CLUSTER_FLAGS);
  } else {
    const flags = [...CLUSTER_FLAGS, '--config', CONFIG, '--wait', '5m'];
    await runWithOutput('kind', ['create', 'cluster', ...flags]);
  }
  return KUBECONFIG;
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
