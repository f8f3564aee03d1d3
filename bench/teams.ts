import { Curator } from './peers/curator/curator.ts';
import { startEtcd } from './peers/etcd.ts';
import { startPostgres } from '../harness/databases/postgres.ts';
import { startRedis } from '../harness/databases/redis.ts';
import type { Player } from './player.ts';
import { startClient } from './peers/peer-worker.ts';

type Start = () => Player | Promise<Player>;

/** Each starts the server of a peer, and returns how to start a process that uses it. */
const starts = {
  async redis(ends: AsyncDisposableStack): Promise<Start> {
    const redis = ends.use(await startRedis());
    return () => startClient(redis, 'redis-player.ts');
  },
  async postgres(ends: AsyncDisposableStack): Promise<Start> {
    const postgres = ends.use(await startPostgres());
    return () => startClient(postgres, 'postgres-player.ts');
  },
  async curator(ends: AsyncDisposableStack): Promise<Start> {
    const curator = ends.use(await Curator.start());
    return () => curator.player();
  },
  async etcd(ends: AsyncDisposableStack): Promise<Start> {
    const etcd = ends.use(await startEtcd());
    return () => startClient(etcd, 'etcd-player.ts');
  },
};

export type Rival = keyof typeof starts;
export const rivals: readonly Rival[] = ['redis', 'postgres', 'curator', 'etcd'];
export type Contestant = 'leasehold' | Rival;
export type Teams = ReadonlyMap<Contestant, readonly Player[]>;

/** So many processes are started at a time. */
const atATime = 4;

/**
 * Starts so many processes of leasehold, and of each peer.
 *
 * @param ends - ends them
 * @param ours - starts one of leasehold
 */
export async function gather(
  ends: AsyncDisposableStack,
  size: number,
  ours: Start,
  ...peers: readonly Rival[]
): Promise<Teams> {
  const teams = new Map<Contestant, Player[]>();
  for (const name of ['leasehold', ...peers] as const) {
    const start = name === 'leasehold' ? ours : await starts[name](ends);
    const team: Player[] = [];
    teams.set(name, team);
    ends.defer(async () => {
      await Promise.all(team.map((player) => player.stop()));
    });
    while (team.length < size) {
      const count = Math.min(atATime, size - team.length);
      const more = await Promise.all(Array.from({ length: count }, async () => start()));
      team.push(...more);
      // The first turn of each, so that it has connected.
      for (const player of more) {
        await player.call('acquire', ['mutex', 1]);
        await player.call('release', ['mutex', 1]);
      }
    }
  }
  return teams;
}

/** In this order, or backwards in every second round, so that all meet the same machine. */
export function inTurn<T>(contestants: Iterable<T>, round: number): readonly T[] {
  const all = [...contestants];
  return round % 2 === 0 ? all : all.toReversed();
}
