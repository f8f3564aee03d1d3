import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { jainIndex, median, monotonic, sum } from '../../harness/util/statistics.ts';
import { startDrivers, alternatingOrder, peerSystems, type System } from '../primitives/systems.ts';
import { Servers } from './servers.ts';

const processes = 32;
/** The first round is a warm-up and is not counted. */
const rounds = 4;
const leadMilliseconds = 500;
const windowMilliseconds = 4_000;

/** Measures one contended lock with 32 processes. Each process repeatedly acquires the lock and holds it for 5 ms. */
export async function contended(testbed: Testbed): Promise<Figure[]> {
  await using cleanup = new AsyncDisposableStack();
  const servers = cleanup.use(await Servers.start(testbed, 'contended', 2));
  const driversBySystem = await startDrivers(
    cleanup,
    processes,
    () => servers.worker('library-driver.ts'),
    ...peerSystems,
  );
  const turns = new Map<System, number[][]>();
  for (let round = 0; round < rounds; round += 1) {
    for (const [name, drivers] of alternatingOrder(driversBySystem, round)) {
      const from = monotonic() + leadMilliseconds;
      const until = from + windowMilliseconds;
      const had = await Promise.all(
        drivers.map((driver) => driver.call('contend', ['mutex', from, until])),
      );
      if (round > 0) turns.set(name, [...(turns.get(name) ?? []), had]);
    }
  }
  const rate = (name: System): number =>
    (median((turns.get(name) ?? []).map(sum)) / windowMilliseconds) * 1_000;
  const jain = (name: System): number => median((turns.get(name) ?? []).map(jainIndex));
  const formatRate = (name: System): string =>
    `${rate(name).toFixed(0)} (Jain ${jain(name).toFixed(3)})`;
  return [
    ...peerSystems.map((peer) => ({
      name: `turns32/${peer}`,
      value: rate('leasehold') / rate(peer),
      atLeast: peer === 'postgres' ? 0.74 : 1,
      meaning: `turns per second of ${processes} processes: ${formatRate('leasehold')} over ${formatRate(peer)}`,
    })),
    {
      name: 'jain32',
      value: jain('leasehold'),
      atLeast: 0.99,
      meaning: "Jain's fairness index: 1 if all processes get the same number of turns",
    },
  ];
}
