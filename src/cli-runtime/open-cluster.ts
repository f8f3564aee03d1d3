import { delimiter, resolve } from 'node:path';
import { openCluster as openQuietly, type Cluster } from '../kube/cluster.ts';
import type { ClusterFlags } from './connection-options.ts';
import { setInvocation, type Connection } from './output/command-line.ts';
import { sayWarning } from './stderr.ts';

/** Opens the cluster that the flags name, and prints the warnings of its API server. */
export async function openCluster(flags: ClusterFlags): Promise<Cluster> {
  const cluster = await openForCommands(flags);
  cluster.transport.onWarning = sayWarning;
  return cluster;
}

/** Opens the cluster, and makes all commands that this process suggests use it. */
export async function openForCommands(flags: ClusterFlags): Promise<Cluster> {
  const cluster = await openQuietly(flags);
  setInvocation({ connection: connectionOf(cluster, flags) });
  return cluster;
}

/**
 * Names the context and the file of `KUBECONFIG` even if no flag did: a command may be pasted into another terminal, or after
 * the current context has changed.
 */
function connectionOf({ access, choice }: Cluster, { requestTimeout }: ClusterFlags): Connection {
  const context = /^kubeconfig .*?, context (.*)$/s.exec(access.source)?.[1];
  // In a Pod, no kubeconfig is used.
  if (context === undefined) return { ...choice, requestTimeout };
  const [file, ...others] = (process.env.KUBECONFIG ?? '').split(delimiter).filter(Boolean);
  // The flag takes a single file.
  const listed = file !== undefined && others.length === 0 ? resolve(file) : undefined;
  return {
    ...choice,
    kubeconfig: choice?.kubeconfig ?? listed,
    context: choice?.context ?? context,
    requestTimeout,
  };
}
