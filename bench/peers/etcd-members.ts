import { eventually } from '../../harness/process/program.ts';
import type { KillableGroup } from '../lock-server/killable-group.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { startEtcdMembers } from './etcd.ts';
import type { PeerServer } from '../../harness/databases/peer-server.ts';
import { peerWorker } from './peer-worker.ts';

/** An etcd cluster with three members, whose leader the benchmark kills. */
export class EtcdMembers implements KillableGroup, AsyncDisposable {
  readonly #members: readonly PeerServer[];
  #killed: PeerServer | undefined;

  private constructor(members: readonly PeerServer[]) {
    this.#members = members;
  }

  static async start(): Promise<EtcdMembers> {
    const etcd = new EtcdMembers(await startEtcdMembers());
    await etcd.#untilHealthy();
    return etcd;
  }

  worker(): Worker {
    const ports = this.#members.map(({ port }) => port);
    return peerWorker('etcd-steady.ts', { PEER_PORTS: ports.join() });
  }

  async kill(): Promise<void> {
    const leads = await Promise.all(this.#members.map((member) => isTrue(member, 'is_leader')));
    this.#killed = this.#members[leads.indexOf(true)];
    if (!this.#killed) throw new Error('no member leads');
    await this.#killed.kill();
  }

  async restore(): Promise<void> {
    await this.#killed?.restart();
    await this.#untilHealthy();
  }

  async #untilHealthy(): Promise<void> {
    for (const member of this.#members) {
      await eventually('a member that has a leader', () => isTrue(member, 'has_leader'));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map((member) => member[Symbol.asyncDispose]()));
  }
}

/** Reads a boolean metric from a member. */
async function isTrue({ port }: PeerServer, metric: string): Promise<boolean> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/metrics`);
    return (await response.text()).includes(`\netcd_server_${metric} 1\n`);
  } catch {
    // The member is not listening yet.
    return false;
  }
}
