import { Curator } from './peers/curator/curator.ts';
import { startEtcd } from './peers/etcd.ts';
import { startPostgres } from '../harness/databases/postgres.ts';
import { startRedis } from '../harness/databases/redis.ts';
import type { Player } from './player.ts';
import { startClient } from './peers/peer-worker.ts';

type Start = () => Player | Promise<Player>;

/**
 * One start function per third-party system. Each function starts the system's server, and returns a factory for client
 * processes.
 */
const starts = {
  async redis(cleanup: AsyncDisposableStack): Promise<Start> {
    const redis = cleanup.use(await startRedis());
    return () => startClient(redis, 'redis-player.ts');
  },
  async postgres(cleanup: AsyncDisposableStack): Promise<Start> {
    const postgres = cleanup.use(await startPostgres());
    return () => startClient(postgres, 'postgres-player.ts');
  },
  async curator(cleanup: AsyncDisposableStack): Promise<Start> {
    const curator = cleanup.use(await Curator.start());
    return () => curator.player();
  },
  async etcd(cleanup: AsyncDisposableStack): Promise<Start> {
    const etcd = cleanup.use(await startEtcd());
    return () => startClient(etcd, 'etcd-player.ts');
  },
};

export type Rival = keyof typeof starts;
export const rivals: readonly Rival[] = ['redis', 'postgres', 'curator', 'etcd'];
export type Contestant = 'leasehold' | Rival;
export type Teams = ReadonlyMap<Contestant, readonly Player[]>;

/** The number of processes that are started concurrently. */
const concurrency = 4;

/**
 * Starts `size` client processes for leasehold and for each third-party system in `peers`.
 *
 * @param cleanup - collects the processes and servers to stop
 * @param ours - starts one leasehold process
 */
export async function startTeams(
  cleanup: AsyncDisposableStack,
  size: number,
  ours: Start,
  ...peers: readonly Rival[]
): Promise<Teams> {
  const teams = new Map<Contestant, Player[]>();
  for (const name of ['leasehold', ...peers] as const) {
    const start = name === 'leasehold' ? ours : await starts[name](cleanup);
    const team: Player[] = [];
    teams.set(name, team);
    cleanup.defer(async () => {
      await Promise.all(team.map((player) => player.stop()));
    });
    while (team.length < size) {
      const count = Math.min(concurrency, size - team.length);
      const more = await Promise.all(Array.from({ length: count }, async () => start()));
      team.push(...more);
      // Acquire and release a lock once in each process, so that all processes are connected before the measurement.
      for (const player of more) {
        await player.call('acquire', ['mutex', 1]);
        await player.call('release', ['mutex', 1]);
      }
    }
  }
  return teams;
}

/**
 * Reverses the order in every second round, so that changes in the machine's load affect all compared systems equally.
 */
export function alternatingOrder<T>(contestants: Iterable<T>, round: number): readonly T[] {
  const all = [...contestants];
  return round % 2 === 0 ? all : all.toReversed();
}
