import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { find } from '../helm/manifests.ts';
import { manifestsIn, manifestsOf } from '../docs/manifests.ts';
import type { ClusterAccess } from './access.ts';
import type { KubeconfigUser } from './kubeconfig.ts';
import type { PolicyRule } from './objects.ts';

const NAME = 'application';

/** What applications may do, as `docs/getting-started.md` says. */
export function applicationRules(): readonly PolicyRule[] {
  return manifestsIn('docs/getting-started.md').flatMap(({ rules }) => rules ?? []);
}

/** The rules of a ClusterRole that the chart creates. */
export function rulesOfRole(name: string): readonly PolicyRule[] {
  return find(manifestsOf('deploy/rbac-roles.yaml'), 'ClusterRole', name).rules ?? [];
}

/** An ordinary user who may do in this namespace what `docs/getting-started.md` says, and nothing else. */
export async function applicationUser(
  cluster: ClusterAccess,
  namespace: string,
): Promise<KubeconfigUser> {
  await cluster.grant(namespace, { kind: 'User', name: NAME }, applicationRules());
  return cluster.clientCertificate(NAME);
}

const files = new Map<string, Promise<string>>();

/**
 * A kubeconfig file of such a user, made once per namespace. On the embedded API server everything is allowed to
 * everybody: there it is the administrator's.
 */
export function applicationKubeconfig(cluster: ClusterAccess, namespace: string): Promise<string> {
  if (!cluster.connection.adminCertificate) return Promise.resolve(cluster.kubeconfigPath);
  const key = `${cluster.url} ${namespace}`;
  const made = files.get(key) ?? write(cluster, namespace);
  files.set(key, made);
  return made;
}

async function write(cluster: ClusterAccess, namespace: string): Promise<string> {
  return kubeconfigFile(cluster, namespace, await applicationUser(cluster, namespace));
}

/** Writes a kubeconfig of this user, and returns its path. */
export async function kubeconfigFile(
  cluster: ClusterAccess,
  name: string,
  user: KubeconfigUser,
): Promise<string> {
  // Goes with the cluster. Several test processes may write it, each the whole of it.
  const directory = dirname(cluster.kubeconfigPath);
  const file = join(directory, `${name}.${String(process.pid)}.kubeconfig`);
  await writeFile(file, cluster.kubeconfig(user), { mode: 0o600 });
  return file;
}

/** A Pod that nobody runs, and a kubeconfig file with the token that it would have. */
export async function podOf(
  cluster: ClusterAccess,
  namespace: string,
  name: string,
  serviceAccount: string,
): Promise<{ readonly uid: string; readonly token: string; readonly kubeconfig: string }> {
  const { uid } = await cluster.createPod(namespace, name, serviceAccount);
  const token = await cluster.podToken(namespace, serviceAccount, name);
  return {
    uid,
    token,
    kubeconfig: await kubeconfigFile(cluster, `${namespace}.${name}`, { token }),
  };
}
