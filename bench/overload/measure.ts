import { build } from '../build.ts';
import { Servers } from '../lock-server/servers.ts';
import type { Figure } from '../report.ts';
import { Sidecar } from '../sidecar/sidecar.ts';
import { Site } from '../site.ts';
import type { Rates } from './worker.ts';

/** Multiples of the capacity. */
const loads = [0.8, 1.2, 2, 5, 10];
/** Longer than the timeout of a call, so that the backlog has formed. */
const warmUpMs = 3_000;
const measureMs = 5_000;

const scenarios: Record<string, (site: Site) => Promise<Figure[]>> = {
  library: (site) => curve(site, 'library', {}),
  sidecar: async (site) => {
    await using sidecar = await Sidecar.start(site);
    return await curve(site, 'sidecar', { LEASEHOLD_BENCH_SIDECAR: sidecar.url });
  },
  server: async (site) => {
    await using servers = await Servers.start(site, 'overload', 1);
    await servers.untilReady();
    return await curve(site, 'server', servers.environment);
  },
};

/** Successes against offered load. One process calls for free locks, each with a timeout of 2 s. */
export async function measure(): Promise<Figure[]> {
  const names = process.argv.slice(3);
  if (names.some((name) => !(name in scenarios)))
    throw new Error(`the scenarios are ${Object.keys(scenarios).join(', ')}`);
  build();
  await using site = await Site.open();
  const figures: Figure[] = [];
  for (const [name, run] of Object.entries(scenarios)) {
    if (names.length === 0 || names.includes(name)) figures.push(...(await run(site)));
  }
  return figures;
}

async function curve(
  site: Site,
  name: string,
  environment: Record<string, string>,
): Promise<Figure[]> {
  const worker = await site.worker('overload/worker.ts', environment);
  await worker.call('capacity', warmUpMs);
  const capacity = await worker.call<number>('capacity', measureMs);
  const figures: Figure[] = [
    { name: `${name}/capacity`, value: capacity, meaning: 'locks a second with 100 callers' },
  ];
  for (const load of loads) {
    const perSecond = load * capacity;
    const { offered, succeeded } = await worker.call<Rates>('offer', {
      perSecond,
      warmUpMs,
      measureMs,
    });
    figures.push({
      name: `${name}/${String(load)}x`,
      value: succeeded / capacity,
      atLeast: name === 'library' && load === 2 ? 0.8 : undefined,
      meaning: `successes/capacity, ${(offered / capacity).toFixed(1)}x offered`,
    });
  }
  await worker.stop();
  return figures;
}
