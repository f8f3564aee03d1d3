import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { find } from '../helm/manifests.ts';
import { manifestsIn, manifestsOf } from '../docs/manifests.ts';
import type { ClusterAccess } from './access.ts';
import type { KubeconfigUser } from './kubeconfig.ts';
import type { PolicyRule } from './objects.ts';

const NAME = 'application';

/** The RBAC rules for applications, read from `docs/guides/express.md`. */
export function applicationRules(): readonly PolicyRule[] {
  return manifestsIn('docs/guides/express.md').flatMap(({ rules }) => rules ?? []);
}

/** The RBAC rules for only the election `controller`, read from `docs/operations/permissions.md`. */
export function electionRules(): readonly PolicyRule[] {
  return manifestsIn('docs/operations/permissions.md').flatMap(({ rules }) => rules ?? []);
}

/** The rules of a ClusterRole that the chart creates. */
export function rulesOfRole(name: string): readonly PolicyRule[] {
  return find(manifestsOf('deploy/rbac-roles.yaml'), 'ClusterRole', name).rules ?? [];
}

/** Creates a user with exactly the permissions of `docs/guides/express.md` in this namespace. */
export async function applicationUser(
  cluster: ClusterAccess,
  namespace: string,
): Promise<KubeconfigUser> {
  await cluster.grant(namespace, { kind: 'User', name: NAME }, applicationRules());
  return cluster.clientCertificate(NAME);
}

const files = new Map<string, Promise<string>>();

/**
 * Returns the path of a kubeconfig for `applicationUser`. The file is created once per namespace. The embedded API
 * server allows everything, so on that server this function returns the admin's kubeconfig.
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
  // The directory is removed with the cluster. The PID in the file name keeps test processes from sharing a file.
  const directory = dirname(cluster.kubeconfigPath);
  const file = join(directory, `${name}.${process.pid}.kubeconfig`);
  await writeFile(file, cluster.kubeconfig(user), { mode: 0o600 });
  return file;
}

/** Creates a Pod object that no kubelet runs, and a kubeconfig file with the Pod's token. */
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
