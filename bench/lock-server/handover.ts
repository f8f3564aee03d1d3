import { compare, handover } from '../primitives/scenarios.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { startDrivers, peerSystems } from '../primitives/systems.ts';
import { Servers } from './servers.ts';

/** Measures the time from when the holder releases a lock until the waiting process holds the lock. */
export async function handovers(testbed: Testbed): Promise<Figure[]> {
  await using cleanup = new AsyncDisposableStack();
  const servers = cleanup.use(await Servers.start(testbed, 'handover', 2));
  const driversBySystem = await startDrivers(
    cleanup,
    3,
    () => servers.worker('library-driver.ts'),
    ...peerSystems,
  );
  const next = ['handover to the next process', handover('mutex'), ...peerSystems] as const;
  return (await compare({ next }, driversBySystem)).map((figure) => ({
    ...figure,
    atMost: figure.name === 'next/postgres' ? 1.37 : 1,
  }));
}
