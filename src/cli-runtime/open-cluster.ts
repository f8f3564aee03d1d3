import { delimiter, resolve } from 'node:path';
import { openCluster as openQuietly, type Cluster, type PodPolicy } from '../kube/cluster.ts';
import type { ClusterFlags } from './connection-options.ts';
import { setInvocation, type Connection } from './output/command-line.ts';
import { printApiWarning } from './stderr.ts';

/**
 * Opens the cluster that the flags select, and prints the warnings of its API server.
 *
 * @param kubeconfigInPod - the default is for commands that only show or repair
 */
export async function openCluster(
  flags: ClusterFlags,
  kubeconfigInPod: PodPolicy['kubeconfig'] = 'follow',
): Promise<Cluster> {
  const cluster = await openForCommands(flags, kubeconfigInPod);
  cluster.transport.onWarning = printApiWarning;
  return cluster;
}

/**
 * Opens the cluster, and remembers the connection flags. Every command that is later suggested to the user includes
 * these flags.
 */
export async function openForCommands(
  flags: ClusterFlags & { readonly allNamespaces?: true },
  kubeconfigInPod: PodPolicy['kubeconfig'],
): Promise<Cluster> {
  // `--all-namespaces` excludes `--namespace`.
  const fallbackNamespace = flags.allNamespaces && 'default';
  const cluster = await openQuietly(flags, { kubeconfig: kubeconfigInPod, fallbackNamespace });
  setInvocation({ connection: connectionOf(cluster, flags) });
  return cluster;
}

/**
 * Returns the connection flags for the commands that are suggested to the user. The flags include the context and the
 * `KUBECONFIG` file, even if the user did not pass them. The user may paste a command into another terminal, or switch
 * the context first.
 */
function connectionOf(
  { access, choice }: Cluster,
  { inCluster, requestTimeout }: ClusterFlags,
): Connection {
  const context = /^kubeconfig .*?, context (.*)$/s.exec(access.source)?.[1];
  // The Pod's service account has no context.
  if (context === undefined) return { ...choice, inCluster, requestTimeout };
  const [file, ...others] = (process.env.KUBECONFIG ?? '').split(delimiter).filter(Boolean);
  // `--kubeconfig` takes a single file, so omit the flag if `KUBECONFIG` lists several files.
  const listed = file !== undefined && others.length === 0 ? resolve(file) : undefined;
  return {
    ...choice,
    kubeconfig: choice?.kubeconfig ?? listed,
    context: choice?.context ?? context,
    requestTimeout,
  };
}
