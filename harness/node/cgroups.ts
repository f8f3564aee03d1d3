import { readdir, readFile, rmdir, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClusterUnavailableError } from '../cluster/errors.ts';

const cgroupRoot = '/sys/fs/cgroup';
const prefix = 'leasehold-kubelet-';
/** The cgroup v2 controllers that the kubelet needs for accounting and limits. */
const controllers = ['cpuset', 'cpu', 'memory', 'pids'];
/** In cgroup v1 these files start empty, and must be filled in before a process can join the cgroup. */
const inherited = ['cpuset.cpus', 'cpuset.mems'];

/** The parent cgroup of all containers of a node, created in each cgroup hierarchy of this machine. */
export class Cgroups {
  /** The value for the kubelet's `cgroupRoot`. */
  readonly path: string;
  /** Whether the machine uses cgroup v1. */
  readonly #isV1: boolean;
  readonly #parents: readonly string[];

  private constructor(name: string, isV1: boolean, parents: readonly string[]) {
    this.path = `/${name}`;
    this.#isV1 = isV1;
    this.#parents = parents;
  }

  /**
   * Each node needs its own cgroup, because a kubelet kills the Pods in its cgroup that it does not know.
   *
   * @throws ClusterUnavailableError if this process may not create cgroups
   */
  static async create(nodeName: string): Promise<Cgroups> {
    const name = `${prefix}${process.pid}-${nodeName}`;
    const isV1 = !(await readdir(cgroupRoot)).includes('cgroup.controllers');
    const parents = isV1 ? await hierarchies() : [cgroupRoot];
    const cgroups = new Cgroups(name, isV1, parents);
    await removeAbandoned(parents);
    try {
      for (const parent of parents) await cgroups.#createIn(parent);
    } catch (cause) {
      await cgroups.remove();
      throw new ClusterUnavailableError('a node needs cgroups that root may write to', { cause });
    }
    return cgroups;
  }

  /** Removes the cgroups. All processes in them must have exited. */
  async remove(): Promise<void> {
    for (const parent of this.#parents) await removeTree(join(parent, this.path));
  }

  async #createIn(parent: string): Promise<void> {
    const directory = join(parent, this.path);
    if (!this.#isV1) {
      const add = controllers.map((controller) => `+${controller}`).join(' ');
      await writeFile(join(parent, 'cgroup.subtree_control'), add);
    }
    await mkdir(directory);
    if (!this.#isV1) return;
    for (const file of inherited) {
      const value = await readOrNothing(join(parent, file));
      if (value !== '') await writeFile(join(directory, file), value);
    }
  }
}

async function hierarchies(): Promise<string[]> {
  const entries = await readdir(cgroupRoot, { withFileTypes: true });
  // Skip symlinks, which are aliases of other hierarchies.
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(cgroupRoot, name));
}

/** Removes leftover cgroups from earlier test runs that were killed. */
async function removeAbandoned(parents: readonly string[]): Promise<void> {
  for (const parent of parents) {
    for (const name of await readdir(parent)) {
      const [pid = ''] = name.startsWith(prefix) ? name.slice(prefix.length).split('-') : [];
      if (pid !== '' && !(await isRunning(pid))) await removeTree(join(parent, name));
    }
  }
}

async function isRunning(pid: string): Promise<boolean> {
  return (await readOrNothing(`/proc/${pid}/stat`)) !== '';
}

async function removeTree(directory: string): Promise<void> {
  let entries;
  try {
    entries = await readdir(directory, { withFileTypes: true });
  } catch {
    return;
  }
  for (const entry of entries) {
    if (entry.isDirectory()) await removeTree(join(directory, entry.name));
  }
  await removeEmptied(directory);
}

/** Removes a cgroup with retries, because it stays busy for a moment after its last process has exited. */
async function removeEmptied(directory: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await rmdir(directory);
      return;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return;
      if (code !== 'EBUSY' || attempt === maxAttempts) throw error;
      await new Promise((resolve) => setTimeout(resolve, retryMilliseconds));
    }
  }
}

const maxAttempts = 100;
const retryMilliseconds = 20;

async function readOrNothing(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch {
    return '';
  }
}
