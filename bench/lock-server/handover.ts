import { compare, handover } from '../contests.ts';
import type { Figure } from '../report.ts';
import type { Site } from '../site.ts';
import { startTeams, rivals } from '../teams.ts';
import { Servers } from './servers.ts';

/** Measures the time from when the holder releases a lock until the waiting process holds the lock. */
export async function handovers(site: Site): Promise<Figure[]> {
  await using cleanup = new AsyncDisposableStack();
  const servers = cleanup.use(await Servers.start(site, 'handover', 2));
  const teams = await startTeams(cleanup, 3, () => servers.worker('player.ts'), ...rivals);
  const next = ['handover to the next process', handover('mutex'), ...rivals] as const;
  return (await compare({ next }, teams)).map((figure) => ({
    ...figure,
    atMost: figure.name === 'next/postgres' ? 1.37 : 1,
  }));
}
