import { mkdir, readFile, readlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClusterProcessError } from '../cluster/errors.ts';
import { SupervisedProcess } from '../process/process.ts';

/**
 * The host-wide sysctl values that the kubelet requires. Files with these values are bind-mounted over /proc/sys, so
 * the kubelet does not change the host's real settings.
 */
const kernelSettings: Readonly<Record<string, string>> = {
  'vm/overcommit_memory': '1',
  'vm/panic_on_oom': '0',
  'kernel/panic': '10',
  'kernel/panic_on_oops': '1',
  'kernel/keys/root_maxkeys': '1000000',
  'kernel/keys/root_maxbytes': '25000000',
};

// The script that runs as PID 1 of the node. The script mounts a private tmpfs over each system directory that the node
// writes to. It then ignores SIGCHLD, so that the kernel reaps the orphaned processes of containers. An ignored signal
// stays ignored after `exec`.
const initScript = `
set -e
hostname "$1"
for directory in /run /var/lib /var/log; do mount -t tmpfs tmpfs "$directory"; done
cd "$2"
for setting in */* */*/*; do
  [ -d "$setting" ] || mount --bind "$setting" "/proc/sys/$setting"
done
echo ready
trap '' CHLD
exec sleep infinity
`;

export interface EnterOptions {
  readonly command: string;
  readonly arguments: readonly string[];
  readonly logPath: string;
}

/**
 * The PID, mount, network and UTS namespaces that simulate a node's machine. When PID 1 exits, the kernel kills all
 * processes in the PID namespace. The mounts and network devices then disappear too.
 */
export class Machine {
  /** The machine's IP address. */
  readonly address: string;
  readonly #unshare: SupervisedProcess;
  readonly #inside: SupervisedProcess[] = [];
  readonly #init: number;

  private constructor(unshare: SupervisedProcess, init: number, address: string) {
    this.#unshare = unshare;
    this.#init = init;
    this.address = address;
  }

  /**
   * @param directory - the machine's directory, which is removed if this process dies
   * @param connect - connects the network namespace of a process, and returns its IP address
   */
  static async start(
    name: string,
    directory: string,
    connect: (pid: number) => Promise<string>,
  ): Promise<Machine> {
    const settings = join(directory, 'kernel-settings');
    for (const [setting, value] of Object.entries(kernelSettings)) {
      await mkdir(join(settings, setting, '..'), { recursive: true });
      await writeFile(join(settings, setting), `${value}\n`);
    }
    const logPath = join(directory, 'machine.log');
    const unshare = await SupervisedProcess.start({
      command: 'unshare',
      arguments: [
        ...['--pid', '--mount', '--net', '--uts', '--fork', '--kill-child', '--mount-proc'],
        ...['--', 'sh', '-c', initScript, 'sh', name, settings],
      ],
      logPath,
      directory,
    });
    const isReady = async (): Promise<boolean> =>
      (await readFile(logPath, 'utf8')).includes('ready');
    try {
      await unshare.waitUntil(isReady, startTimeoutMilliseconds);
      const init = await childWithin(unshare.pid);
      return new Machine(unshare, init, await connect(init));
    } catch (error) {
      await unshare.end();
      throw error;
    }
  }

  /**
   * The command prefix that runs a program in the machine's network namespace only. The program keeps the host's other
   * namespaces.
   */
  get networkPrefix(): readonly string[] {
    return ['nsenter', `--net=/proc/${this.#init}/ns/net`, '--'];
  }

  /** Starts a program in the node's network namespace, but in the host's other namespaces. */
  async startOutside({
    command,
    arguments: args,
    logPath,
  }: EnterOptions): Promise<SupervisedProcess> {
    const [nsenter = '', ...prefix] = this.networkPrefix;
    return SupervisedProcess.start({
      command: nsenter,
      arguments: [...prefix, command, ...args],
      logPath,
    });
  }

  /** Starts a program in all namespaces of the node. */
  async startInside({ command, arguments: args, logPath }: EnterOptions): Promise<MachineProcess> {
    const nsenter = await SupervisedProcess.start({
      command: 'nsenter',
      arguments: [...this.#insidePrefix(), command, ...args],
      logPath,
    });
    this.#inside.push(nsenter);
    return new MachineProcess(nsenter);
  }

  /** Stops the machine and all processes in it. */
  async end(): Promise<void> {
    await this.#unshare.end();
    // Kill the `nsenter` processes explicitly. `nsenter` stops itself when its child is stopped, and may stay stopped
    // after the child continues. It would then never exit.
    await Promise.all(this.#inside.map((nsenter) => nsenter.end()));
  }

  #insidePrefix(): readonly string[] {
    return ['--target', String(this.#init), '--pid', '--mount', '--net', '--uts', '--'];
  }
}

/** A process inside the machine. Its parent is an `nsenter` process. */
export class MachineProcess {
  readonly #nsenter: SupervisedProcess;

  constructor(nsenter: SupervisedProcess) {
    this.#nsenter = nsenter;
  }

  waitUntil(isReady: () => Promise<boolean>, timeoutMilliseconds: number): Promise<void> {
    return this.#nsenter.waitUntil(isReady, timeoutMilliseconds);
  }

  /**
   * Returns the PIDs that must receive SIGSTOP or SIGCONT to stop or continue the process. The list includes `nsenter`,
   * because `nsenter` stops itself when its child stops.
   */
  async processIds(): Promise<number[]> {
    return [await childWithin(this.#nsenter.pid), this.#nsenter.pid];
  }
}

const startTimeoutMilliseconds = 10_000;

/**
 * Finds the child of `pid` that runs in the node's PID namespace. The other child is the watchdog of
 * `SupervisedProcess`.
 */
async function childWithin(pid: number): Promise<number> {
  const children = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8');
  const ownNamespace = await readlink('/proc/self/ns/pid');
  for (const child of children.trim().split(' ')) {
    if ((await readlink(`/proc/${child}/ns/pid`)) !== ownNamespace) return Number(child);
  }
  throw new ClusterProcessError(`process ${pid} has no child in the machine: ${children}`);
}
