import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../process/program.ts';
import { type Cluster, startCluster } from '../cluster/server.ts';
import { findNodeBinaries, type NodeBinaries } from './binaries.ts';
import { Cgroups } from './cgroups.ts';
import { Containerd } from './containerd.ts';
import { ControlPlane } from './control-plane.ts';
import { writePauseImage } from './images.ts';
import { startKubelet } from './kubelet.ts';
import { Machine, type MachineProcess } from './machine.ts';
import { findHostPrograms, type HostPrograms } from './packages.ts';

const nodeName = 'leasehold-node';

interface NodeStatus {
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** A local single-node cluster that runs real Pods. It stops when this process exits. */
export interface NodeCluster {
  readonly cluster: Cluster;
  /** Contains all files of the node, including its logs. */
  readonly directory: string;
  /** The kubelet process. While a test freezes it, containers keep running but their status is not reported. */
  readonly kubelet: MachineProcess;
  /** The directory of the container logs, including those of deleted Pods. */
  readonly podLogs: string;
  /**
   * Imports an image.
   *
   * @param archive - a file in the format of `docker save`
   */
  importImage(archive: string): Promise<void>;
  /** Stops all processes and removes the node's files. */
  stop(): Promise<void>;
}

/**
 * Starts a single-node cluster, and resolves when the node is ready.
 *
 * @param options - the port of the API server; a free port if omitted
 * @throws ClusterUnavailableError if a prerequisite is missing
 */
export async function startNode(options: { readonly port?: number } = {}): Promise<NodeCluster> {
  const host = await findHostPrograms();
  const binaries = await findNodeBinaries();
  await using cleanup = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-node-'));
  cleanup.defer(() => rm(directory, { recursive: true, force: true }));
  const cgroups = await Cgroups.create();
  cleanup.defer(() => cgroups.remove());
  const machine = await Machine.start(nodeName, directory);
  cleanup.defer(() => machine.end());
  const network = { address: machine.address, prefix: machine.networkPrefix };
  const [cluster, containerd] = await Promise.all([
    startCluster({ ...options, network }),
    startContainerd(machine, binaries, host, directory),
  ]);
  cleanup.use(cluster);
  const controlPlane = new ControlPlane(cluster, machine, binaries, directory);
  cleanup.defer(() => controlPlane.end());
  const kubelet = await startKubelet({
    machine,
    controlPlane,
    containerd,
    cgroups,
    nodeName,
    directory,
    binary: binaries.kubelet,
  });
  await controlPlane.startControllerManager();
  await controlPlane.startScheduler();
  await controlPlane.startProxy(nodeName);
  await eventually('the node to be ready', () => isReady(cluster));
  const running = cleanup.move();
  return {
    cluster,
    directory,
    kubelet,
    podLogs: join(directory, 'kubelet/logs'),
    importImage: (archive) => containerd.importImage(archive),
    stop: () => running.disposeAsync(),
  };
}

async function startContainerd(
  machine: Machine,
  { containerd: binary, ctr, pause }: NodeBinaries,
  host: HostPrograms,
  directory: string,
): Promise<Containerd> {
  const containerd = await Containerd.start({ machine, binary, ctr, host, directory });
  const archive = join(directory, 'pause.tar');
  await writePauseImage(pause, archive);
  await containerd.importImage(archive);
  return containerd;
}

/** Whether the node is ready, and Pods of the namespace `default` can be created. */
async function isReady(cluster: Cluster): Promise<boolean> {
  const { body } = await cluster.request<NodeStatus>('GET', `/api/v1/nodes/${nodeName}`);
  const isTrue = body.status?.conditions?.some(
    ({ type, status }) => type === 'Ready' && status === 'True',
  );
  if (!isTrue) return false;
  const account = '/api/v1/namespaces/default/serviceaccounts/default';
  return (await cluster.request('GET', account)).status === 200;
}
