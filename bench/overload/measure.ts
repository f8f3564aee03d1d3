import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { findRelease } from '../../harness/util/released-build.ts';
import { build } from '../support/build.ts';
import { Servers } from '../lock-server/servers.ts';
import type { Figure } from '../support/report.ts';
import { Sidecar } from '../sidecar/sidecar.ts';
import { Testbed } from '../support/testbed.ts';
import type { Holds, Rates } from './worker.ts';

const { positionals: names, values: flags } = parseArgs({
  args: process.argv.slice(3),
  allowPositionals: true,
  // The loads are multiples of the capacity.
  options: { loads: { type: 'string', default: '0.8,1.2,2,3,5,10' } },
});
const loads = flags.loads.split(',').map(Number);
/** Longer than a call with its retry, so that the backlog has formed. */
const warmUpMs = 8_000;
/** With the warm-up, a rush lasts well beyond the 12 s for which a hold is valid. */
const measureMs = 12_000;
/** The holders that renew on a connection that they had to open during the rush. They may lose. */
const unreserved = ['newConnection'];

const scenarios: Record<string, (testbed: Testbed) => Promise<Figure[]>> = {
  library: (testbed) => curve(testbed, 'library', {}),
  sidecar: (testbed) => sidecarCurve(testbed, 'sidecar'),
  server: async (testbed) => {
    await using servers = await Servers.start(testbed, 'overload', 1);
    await servers.untilReady();
    return await curve(testbed, 'server', servers.environment);
  },
  released: async (testbed) => {
    const directory = await findRelease();
    return sidecarCurve(testbed, 'released', join(directory, 'dist/cli/main.js'));
  },
};

/**
 * Successes and lost holds against offered load. One process calls for free locks, each with a timeout of 2 s. The
 * scenario `released` is the sidecar of the latest release, and runs only on request.
 */
export async function measure(): Promise<Figure[]> {
  if (names.some((name) => !(name in scenarios)))
    throw new Error(`the scenarios are ${Object.keys(scenarios).join(', ')}`);
  if (!loads.every((load) => load > 0)) throw new Error('--loads takes numbers, such as 2,10');
  build();
  await using testbed = await Testbed.open({ servingKey: 'rsa' });
  const figures: Figure[] = [];
  for (const [name, run] of Object.entries(scenarios)) {
    if (names.length === 0 ? name !== 'released' : names.includes(name))
      figures.push(...(await run(testbed)));
  }
  return figures;
}

async function sidecarCurve(testbed: Testbed, name: string, program?: string): Promise<Figure[]> {
  await using sidecar = await Sidecar.start(testbed, program);
  return await curve(testbed, name, {
    LEASEHOLD_BENCH_SIDECAR: sidecar.url,
    LEASEHOLD_BENCH_SIDECAR_PID: String(sidecar.pid),
  });
}

async function curve(
  testbed: Testbed,
  name: string,
  environment: Record<string, string>,
): Promise<Figure[]> {
  const worker = await testbed.worker('overload/worker.ts', environment);
  // The sidecar's holders get a process of their own. The one that offers the load stalls on its thousands of connections.
  const isSidecar = 'LEASEHOLD_BENCH_SIDECAR' in environment;
  const holders = isSidecar ? await testbed.worker('overload/worker.ts', environment) : worker;
  await worker.call('capacity', warmUpMs);
  const { succeeded: capacity, cpuMs } = await worker.call<Rates>('capacity', measureMs);
  const figures: Figure[] = [
    { name: `${name}/capacity`, value: capacity, meaning: 'locks a second with 100 callers' },
    { name: `${name}/cpuMs`, value: cpuMs / capacity, meaning: 'CPU time per lock at that rate' },
  ];
  for (const load of loads) {
    const perSecond = load * capacity;
    await holders.call('startHolds');
    const rates = await worker.call<Rates>('rush', { perSecond, warmUpMs, measureMs });
    const rush = { ...rates, ...(await holders.call<Holds>('endHolds')) };
    figures.push(...figuresOf(`${name}/${load}x`, rush, capacity));
  }
  for (const one of new Set([worker, holders])) await one.stop();
  return figures;
}

function figuresOf(name: string, rush: Rates & Holds, capacity: number): Figure[] {
  const { offered, succeeded, lost, probes } = rush;
  const lostAmong = (kinds: readonly string[]): Omit<Figure, 'name'> => ({
    value: kinds.length,
    meaning: `holds lost: ${kinds.join(', ') || 'none'}`,
  });
  const figures: Figure[] = [
    {
      name,
      value: succeeded / capacity,
      atLeast: name === 'library/2x' ? 0.8 : undefined,
      meaning: `successes/capacity, ${(offered / capacity).toFixed(1)}x offered`,
    },
    {
      name: `${name}/lost`,
      atMost: 0,
      ...lostAmong(lost.filter((one) => !unreserved.includes(one))),
    },
  ];
  if (probes === undefined) return figures;
  return figures.concat(
    {
      name: `${name}/lostUnreserved`,
      ...lostAmong(lost.filter((one) => unreserved.includes(one))),
    },
    { name: `${name}/probes`, value: probes, meaning: 'share of probes that passed within 3 s' },
  );
}
