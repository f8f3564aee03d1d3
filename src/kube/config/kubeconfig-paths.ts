import { homedir } from 'node:os';
import { delimiter, resolve } from 'node:path';

export function homeKubeconfig(): string {
  return resolve(homedir(), '.kube', 'config');
}

/** The files that kubectl reads without `--kubeconfig`. They may not exist. */
export function defaultKubeconfigs(): string[] {
  const listed = (process.env.KUBECONFIG ?? '').split(delimiter).filter((path) => path !== '');
  return listed.length > 0 ? listed : [homeKubeconfig()];
}
