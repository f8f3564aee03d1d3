import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePort } from '../../harness/process/ports.ts';
import { eventually } from '../../harness/process/program.ts';
import type { KillableGroup } from '../lock-server/killable-group.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { PeerServer, peerDirectory } from '../../harness/databases/peer-server.ts';
import { peerWorker } from './peer-worker.ts';

const NAME = 'mymaster';

/**
 * A Redis master with two replicas and three Sentinels. The benchmark kills the master. The Redis servers use default
 * settings. The Sentinels use the settings from the tutorial in the Redis documentation.
 */
export class RedisSentinel implements KillableGroup, AsyncDisposable {
  readonly #servers: readonly PeerServer[];
  readonly #sentinels: readonly PeerServer[];
  #killed: PeerServer | undefined;

  private constructor(servers: readonly PeerServer[], sentinels: readonly PeerServer[]) {
    this.#servers = servers;
    this.#sentinels = sentinels;
  }

  static async start(): Promise<RedisSentinel> {
    const master = await startServer();
    const replicas = [await startServer(), await startServer()];
    for (const replica of replicas) await follow(replica, master.port);
    const sentinels = [];
    while (sentinels.length < 3) sentinels.push(await startSentinel(master.port));
    const redis = new RedisSentinel([master, ...replicas], sentinels);
    await redis.#untilHealthy();
    return redis;
  }

  worker(): Worker {
    const ports = this.#sentinels.map(({ port }) => port);
    return peerWorker('redis-steady.ts', { PEER_PORTS: ports.join(), PEER_NAME: NAME });
  }

  async kill(): Promise<void> {
    const master = await this.#master();
    this.#killed = this.#servers.find(({ port }) => port === master);
    if (!this.#killed) throw new Error('the Sentinels know no master');
    await this.#killed.kill();
  }

  async restore(): Promise<void> {
    await this.#killed?.restart();
    // Make the old master a replica now. The Sentinels would do the same a few seconds later.
    if (this.#killed) await follow(this.#killed, await this.#master());
    await this.#untilHealthy();
  }

  /** Returns the port of the current master, as the Sentinels report it to clients. */
  async #master(): Promise<number> {
    const [sentinel] = this.#sentinels;
    if (!sentinel) throw new Error('there is no Sentinel');
    const args = ['get-master-addr-by-name', NAME];
    return Number((await send<readonly string[]>(sentinel.port, 'sentinel', ...args))[1]);
  }

  /** Waits until the group has fully recovered, so that every failover starts from the same state. */
  async #untilHealthy(): Promise<void> {
    await eventually('two replicas that are up to date', async () => {
      const state = await send<string>(await this.#master(), 'info', 'replication');
      return state.match(/state=online/g)?.length === 2;
    });
    for (const { port } of this.#sentinels) {
      await eventually('a Sentinel that reports a healthy group', async () => {
        const master = await send<readonly string[]>(port, 'sentinel', 'master', NAME);
        const replicas = await send<(readonly string[])[]>(port, 'sentinel', 'replicas', NAME);
        const flags = [master, ...replicas].map((fields) => fields[fields.indexOf('flags') + 1]);
        const others = master[master.indexOf('num-other-sentinels') + 1];
        return flags.join() === 'master,slave,slave' && others === '2';
      });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const all = [...this.#sentinels, ...this.#servers];
    await Promise.all(all.map((server) => server[Symbol.asyncDispose]()));
  }
}

async function startServer(): Promise<PeerServer> {
  const [directory, port] = [await peerDirectory(), await freePort()];
  const args = ['--bind', '127.0.0.1', '--port', String(port), '--dir', directory];
  return PeerServer.start(port, directory, 'redis-server', args);
}

async function startSentinel(master: number): Promise<PeerServer> {
  const [directory, port] = [await peerDirectory(), await freePort()];
  const file = join(directory, 'sentinel.conf');
  const lines = [
    `port ${port}`,
    'bind 127.0.0.1',
    `dir ${directory}`,
    `sentinel monitor ${NAME} 127.0.0.1 ${master} 2`,
    `sentinel down-after-milliseconds ${NAME} 5000`,
    `sentinel failover-timeout ${NAME} 60000`,
    `sentinel parallel-syncs ${NAME} 1`,
  ];
  await writeFile(file, `${lines.join('\n')}\n`);
  return PeerServer.start(port, directory, 'redis-server', [file, '--sentinel']);
}

/** Makes the server a replica of the master. */
async function follow({ port }: PeerServer, master: number): Promise<void> {
  await send(port, 'replicaof', '127.0.0.1', String(master));
}

async function send<T>(port: number, command: string, ...args: readonly string[]): Promise<T> {
  // The client retries until the server listens.
  const client = new Redis(port, '127.0.0.1').on('error', () => undefined);
  try {
    return (await client.call(command, ...args)) as T;
  } finally {
    client.disconnect();
  }
}
