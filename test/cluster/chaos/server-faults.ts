import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiServer } from '../../../harness/cluster/api-server.ts';
import type { Etcd } from '../../../harness/cluster/etcd.ts';
import type { Cluster } from '../../../harness/cluster/server.ts';
import { monotonic, type Fault } from './history.ts';
import type { SeededRandom } from '../../../harness/util/seeded-random.ts';

/** Minimum time between two faults of an API server or etcd. Each restart uses a full CPU core for several seconds. */
const COOLDOWN_MS = 5_000;
const ELECTION_TIMEOUT_MS = 60_000;
const POLL_MS = 100;

/** Injects faults into an API server or etcd, one fault at a time. */
export class ServerFaults {
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  #isActive = false;
  #nextAllowedAt = monotonic() + COOLDOWN_MS;

  constructor(cluster: Cluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /**
   * Injects a fault, and resolves when the servers are ready again. Does nothing and returns undefined if another fault
   * is active or ended less than `COOLDOWN_MS` ago.
   */
  async inject(kind: string, storm: AbortSignal): Promise<Fault | undefined> {
    if (this.#isActive || monotonic() < this.#nextAllowedAt) return undefined;
    this.#isActive = true;
    const servers = this.#cluster.apiServers;
    const index = Math.floor(this.#random.next() * servers.length);
    const server = servers[index];
    if (!server) throw new RangeError('there is no API server');
    const pause = async (min: number, max: number): Promise<void> => {
      const length = this.#random.between(min, max);
      await sleep(length, undefined, { signal: storm }).catch(() => undefined);
    };
    const at = monotonic();
    await this.#break(kind, server, pause);
    this.#nextAllowedAt = monotonic() + COOLDOWN_MS;
    this.#isActive = false;
    const target = kind.startsWith('etcd') ? 'server:etcd' : `server:${index}`;
    return { kind, target, at, until: monotonic() };
  }

  async #break(
    kind: string,
    server: ApiServer,
    pause: (min: number, max: number) => Promise<void>,
  ): Promise<void> {
    const cluster = this.#cluster;
    if (kind === 'server-pause') {
      server.signal('SIGSTOP');
      await pause(200, 4_000);
      server.signal('SIGCONT');
    } else if (kind === 'etcd-pause') {
      cluster.etcd.signal('SIGSTOP');
      await pause(200, 3_000);
      cluster.etcd.signal('SIGCONT');
      await cluster.untilReady();
    } else if (kind === 'etcd-kill') {
      // Stop etcd with SIGKILL, because a graceful stop waits 7 s for the API server's watches. No data is lost,
      // because etcd's writes are already in the page cache.
      await cluster.etcd.end();
      await pause(0, 1_000);
      await cluster.etcd.start();
      await cluster.untilReady();
    } else if (kind === 'etcd-leader-kill' || kind === 'etcd-leader-pause') {
      const leader = await leaderOf(cluster.etcdMembers);
      if (kind === 'etcd-leader-kill') await leader.end();
      else leader.signal('SIGSTOP');
      await leaderOf(cluster.etcdMembers.filter((member) => member !== leader));
      await pause(0, 2_000);
      if (kind === 'etcd-leader-kill') await leader.start();
      else leader.signal('SIGCONT');
      await cluster.untilReady();
    } else if (kind === 'etcd-quorum-kill') {
      // If the leader survives, it accepts writes for a moment, which may commit long after their requests timed out.
      const survivor = this.#random.pick(cluster.etcdMembers);
      const others = cluster.etcdMembers.filter((member) => member !== survivor);
      await Promise.all(others.map((member) => member.end()));
      await pause(3_000, 6_000);
      await Promise.all(others.map((member) => member.start()));
      await cluster.untilReady();
    } else {
      // After SIGTERM, the API server waits for open watches until its shutdown timeout. To save that time, kill the
      // server after a few seconds.
      if (kind === 'server-stop') {
        server.signal('SIGTERM');
        await pause(2_000, 3_000);
      }
      await server.end();
      await pause(0, 2_000);
      await server.start();
    }
  }
}

/** Waits until one of these running members leads. */
async function leaderOf(members: readonly Etcd[]): Promise<Etcd> {
  const end = monotonic() + ELECTION_TIMEOUT_MS;
  while (monotonic() < end) {
    for (const member of members) if (await member.isLeader()) return member;
    await sleep(POLL_MS);
  }
  throw new Error('etcd has elected no leader');
}
