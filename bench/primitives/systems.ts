import { Curator } from '../peers/curator/curator.ts';
import { startEtcd } from '../peers/etcd.ts';
import { startPostgres } from '../../harness/databases/postgres.ts';
import { startRedis } from '../../harness/databases/redis.ts';
import type { Driver } from './driver.ts';
import { startClient } from '../peers/peer-worker.ts';

type Start = () => Driver | Promise<Driver>;

/**
 * One start function per third-party system. Each function starts the system's server, and returns a factory for client
 * processes.
 */
const starts = {
  async redis(cleanup: AsyncDisposableStack): Promise<Start> {
    const redis = cleanup.use(await startRedis());
    return () => startClient(redis, 'redis-driver.ts');
  },
  async postgres(cleanup: AsyncDisposableStack): Promise<Start> {
    const postgres = cleanup.use(await startPostgres());
    return () => startClient(postgres, 'postgres-driver.ts');
  },
  async curator(cleanup: AsyncDisposableStack): Promise<Start> {
    const curator = cleanup.use(await Curator.start());
    return () => curator.driver();
  },
  async etcd(cleanup: AsyncDisposableStack): Promise<Start> {
    const etcd = cleanup.use(await startEtcd());
    return () => startClient(etcd, 'etcd-driver.ts');
  },
};

export type PeerSystem = keyof typeof starts;
export const peerSystems: readonly PeerSystem[] = ['redis', 'postgres', 'curator', 'etcd'];
export type System = 'leasehold' | PeerSystem;
export type DriversBySystem = ReadonlyMap<System, readonly Driver[]>;

/** The number of processes that are started concurrently. */
const concurrency = 4;

/**
 * Starts `size` client processes for leasehold and for each third-party system in `peers`.
 *
 * @param cleanup - collects the processes and servers to stop
 * @param ours - starts one leasehold process
 */
export async function startDrivers(
  cleanup: AsyncDisposableStack,
  size: number,
  ours: Start,
  ...peers: readonly PeerSystem[]
): Promise<DriversBySystem> {
  const driversBySystem = new Map<System, Driver[]>();
  for (const name of ['leasehold', ...peers] as const) {
    const start = name === 'leasehold' ? ours : await starts[name](cleanup);
    const drivers: Driver[] = [];
    driversBySystem.set(name, drivers);
    cleanup.defer(async () => {
      await Promise.all(drivers.map((driver) => driver.stop()));
    });
    while (drivers.length < size) {
      const count = Math.min(concurrency, size - drivers.length);
      const more = await Promise.all(Array.from({ length: count }, async () => start()));
      drivers.push(...more);
      // Acquire and release a lock once in each process, so that all processes are connected before the measurement.
      for (const driver of more) {
        await driver.call('acquire', ['mutex', 1]);
        await driver.call('release', ['mutex', 1]);
      }
    }
  }
  return driversBySystem;
}

/**
 * Reverses the order in every second round, so that changes in the machine's load affect all compared systems equally.
 */
export function alternatingOrder<T>(systems: Iterable<T>, round: number): readonly T[] {
  const all = [...systems];
  return round % 2 === 0 ? all : all.toReversed();
}
