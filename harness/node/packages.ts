import { access, constants } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { ClusterUnavailableError } from '../cluster/errors.ts';
import { isExecutable } from '../cluster/go-build.ts';

/** Where Debian and the CNI project install the plugins. */
const pluginDirectories = ['/usr/lib/cni', '/opt/cni/bin'];

/** Maps each program that a node needs to the Debian package that provides the program. */
const packageOfProgram: Readonly<Record<string, string>> = {
  conntrack: 'conntrack',
  ip: 'iproute2',
  iptables: 'iptables',
  mount: 'mount',
  nft: 'nftables',
  nsenter: 'util-linux',
  runc: 'runc',
  sysctl: 'procps',
  unshare: 'util-linux',
};

/** The programs that a node needs from the host, because this project does not build them. */
export interface HostPrograms {
  readonly runc: string;
  /** The directory with the CNI plugins `bridge`, `host-local` and `portmap`. */
  readonly networkPlugins: string;
}

/**
 * Checks the prerequisites of a node, and finds the host's programs.
 *
 * @throws ClusterUnavailableError that names the missing prerequisite in one line
 */
export async function findHostPrograms(): Promise<HostPrograms> {
  if (process.platform !== 'linux') throw new ClusterUnavailableError('a node needs Linux');
  if (process.getuid?.() !== 0) {
    throw new ClusterUnavailableError('a node needs root, for namespaces, mounts and cgroups');
  }
  const missing = new Set<string>();
  for (const [program, name] of Object.entries(packageOfProgram)) {
    if ((await findProgram(program)) === undefined) missing.add(name);
  }
  const networkPlugins = await firstWith(pluginDirectories, 'bridge');
  if (networkPlugins === undefined) missing.add('containernetworking-plugins');
  const runc = await findProgram('runc');
  if (missing.size > 0 || runc === undefined || networkPlugins === undefined) {
    throw missingPackages([...missing]);
  }
  await checkMayMount();
  return { runc, networkPlugins };
}

export function missingPackages(names: readonly string[]): ClusterUnavailableError {
  return new ClusterUnavailableError(
    'packages are missing: apt-get install --no-install-recommends ' + names.join(' '),
  );
}

/** Finds a program in the PATH, /usr/sbin or /sbin. */
export async function findProgram(name: string): Promise<string | undefined> {
  const directories = (process.env.PATH ?? '').split(delimiter).filter((path) => path !== '');
  const directory = await firstWith([...directories, '/usr/sbin', '/sbin'], name);
  return directory === undefined ? undefined : join(directory, name);
}

async function firstWith(
  directories: readonly string[],
  program: string,
): Promise<string | undefined> {
  for (const directory of directories) {
    if (await isExecutable(join(directory, program))) return directory;
  }
  return undefined;
}

/** Checks access to cgroups and kernel settings. In an unprivileged container, even root has no such access. */
async function checkMayMount(): Promise<void> {
  try {
    await access('/sys/fs/cgroup', constants.W_OK);
    await access('/proc/sys/kernel', constants.R_OK);
  } catch (cause) {
    throw new ClusterUnavailableError('a node needs cgroups that root may write to', { cause });
  }
}
