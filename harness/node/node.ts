import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNetwork } from '../cluster/api-server.ts';
import { eventually } from '../process/program.ts';
import { type Cluster, type ClusterOptions, startCluster } from '../cluster/server.ts';
import { findNodeBinaries, type NodeBinaries } from './binaries.ts';
import { Cgroups } from './cgroups.ts';
import { Containerd } from './containerd.ts';
import { ControlPlane } from './control-plane.ts';
import { writePauseImage } from './images.ts';
import { startKubelet } from './kubelet.ts';
import { Machine, type MachineProcess } from './machine.ts';
import { connectRouter, Uplink } from './network.ts';
import { findHostPrograms, type HostPrograms } from './packages.ts';

interface NodeObject {
  readonly spec?: { readonly taints?: readonly object[] };
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** A node with its own kubelet, container runtime and network namespace. */
export interface LocalNode {
  readonly name: string;
  /** The kubelet process. While a test freezes it, containers keep running but their status is not reported. */
  readonly kubelet: MachineProcess;
  /** The directory of the container logs, including those of deleted Pods. */
  readonly podLogs: string;
  /** Drops all packets from and to the node. Its containers keep running. */
  cutOff(): Promise<void>;
  reconnect(): Promise<void>;
  /** Kills all processes of the node. No peer sees a connection close. */
  powerOff(): Promise<void>;
}

/** A local cluster that runs real Pods. It stops when it is disposed of, or when this process exits. */
export interface NodeCluster extends AsyncDisposable {
  readonly cluster: Cluster;
  /** The network namespace of the control plane, which the host and all Pods can reach. */
  readonly network: ClusterNetwork;
  /** Contains all files of the nodes, including their logs. */
  readonly directory: string;
  readonly nodes: readonly [LocalNode, ...LocalNode[]];
}

interface NodeClusterOptions extends Pick<ClusterOptions, 'servingKey'> {
  /** The port of the API server. Default: a free port. */
  readonly port?: number;
  /** The number of nodes. Default: 1. */
  readonly count?: number;
  /** The images of each node, as files in the format of `docker save`. */
  readonly archives?: readonly string[];
}

interface NodeDeps extends Pick<NodeCluster, 'cluster' | 'network' | 'directory'> {
  readonly host: HostPrograms;
  readonly binaries: NodeBinaries;
  readonly archives: readonly string[];
}

/**
 * Starts a control plane and its nodes, and resolves when Pods can run on all of them.
 *
 * @throws ClusterUnavailableError if a prerequisite is missing
 */
export async function startNodes({
  count = 1,
  archives = [],
  ...options
}: NodeClusterOptions): Promise<NodeCluster> {
  const host = await findHostPrograms();
  const binaries = await findNodeBinaries();
  await using cleanup = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-nodes-'));
  cleanup.defer(() => rm(directory, { recursive: true, force: true }));
  const machine = await Machine.start('control-plane', directory, connectRouter);
  cleanup.defer(() => machine.end());
  const network = { address: machine.address, prefix: machine.networkPrefix };
  const cluster = cleanup.use(await startCluster({ ...options, network }));
  const controlPlane = new ControlPlane(cluster, machine, binaries, directory);
  cleanup.defer(() => controlPlane.end());
  await controlPlane.startControllerManager();
  await controlPlane.startScheduler();

  const pause = join(directory, 'pause.tar');
  await writePauseImage(binaries.pause, pause);
  const deps = { cluster, network, directory, host, binaries, archives: [pause, ...archives] };
  const starts = [
    startNode(0, deps, cleanup),
    ...Array.from({ length: count - 1 }, (_, index) => startNode(index + 1, deps, cleanup)),
  ] as const;
  // If one node fails, the others must still register their processes before the cleanup runs.
  await Promise.allSettled(starts);
  const nodes = await Promise.all(starts);
  const running = cleanup.move();
  return {
    cluster,
    network,
    directory,
    nodes,
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

async function startNode(
  index: number,
  deps: NodeDeps,
  cleanup: AsyncDisposableStack,
): Promise<LocalNode> {
  const { cluster, host, binaries } = deps;
  const name = `node-${index}`;
  const directory = join(deps.directory, name);
  const cgroups = await Cgroups.create(name);
  cleanup.defer(() => cgroups.remove());
  const uplink = new Uplink(deps.network.prefix, index);
  const machine = await Machine.start(name, directory, (pid) => uplink.connect(pid));
  cleanup.defer(() => machine.end());
  const containerd = await Containerd.start({
    machine,
    host,
    directory,
    binary: binaries.containerd,
    ctr: binaries.ctr,
    podCidr: uplink.podCidr,
  });
  const controlPlane = new ControlPlane(cluster, machine, binaries, directory);
  cleanup.defer(() => controlPlane.end());
  const kubelet = await startKubelet({
    machine,
    controlPlane,
    containerd,
    cgroups,
    directory,
    nodeName: name,
    binary: binaries.kubelet,
  });
  await controlPlane.startProxy(name);
  for (const archive of deps.archives) await containerd.importImage(archive);
  await eventually(`${name} to be ready`, () => isReady(cluster, name));
  return {
    name,
    kubelet,
    podLogs: join(directory, 'kubelet/logs'),
    cutOff: () => uplink.cut(),
    reconnect: () => uplink.restore(),
    async powerOff() {
      await uplink.cut();
      await Promise.all([machine.end(), controlPlane.end()]);
    },
  };
}

/** Whether the node is ready and untainted, and Pods of the namespace `default` can be created. */
async function isReady(cluster: Cluster, name: string): Promise<boolean> {
  const { body } = await cluster.request<NodeObject>('GET', `/api/v1/nodes/${name}`);
  const isTrue = body.status?.conditions?.some(
    ({ type, status }) => type === 'Ready' && status === 'True',
  );
  if (!isTrue || body.spec?.taints) return false;
  const account = '/api/v1/namespaces/default/serviceaccounts/default';
  return (await cluster.request('GET', account)).status === 200;
}
