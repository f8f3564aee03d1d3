import { build } from '../support/build.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { measureClients } from './clients.ts';
import { MAX_MIB, Sidecar } from './sidecar.ts';

const heldLocks = 1_000;
const releasedLocks = 10_000;
const callers = 20;

/** The overhead of the clients for Python, Go and Java, and the memory of the sidecar. */
export async function measure(): Promise<Figure[]> {
  build();
  await using testbed = await Testbed.open();
  return [...(await measureClients(testbed)), ...(await memory(testbed))];
}

async function memory(testbed: Testbed): Promise<Figure[]> {
  await using plain = await Sidecar.plain(testbed);
  await using sidecar = await Sidecar.start(testbed);
  const started = await sidecar.resident();
  const held = namesOf('held', heldLocks);
  await each(held, (name) => sidecar.send('POST', `/locks/${name}?id=${name}&hold=1h&wait=5m`));
  const holding = await sidecar.resident();
  await each(held, (name) => sidecar.send('DELETE', `/locks/${name}/${name}`));
  await each(namesOf('released', releasedLocks), async (name) => {
    await sidecar.send('POST', `/locks/${name}?id=${name}&wait=5m`);
    await sidecar.send('DELETE', `/locks/${name}/${name}`);
  });
  const released = await sidecar.resident();
  const figure = (name: string, value: number, when: string): Figure => ({
    name,
    value,
    atMost: MAX_MIB,
    meaning: `resident memory of the sidecar ${when}`,
  });
  return [
    {
      name: 'plainMiB',
      value: await plain.resident(),
      meaning: 'resident memory of a plain Node.js HTTP server',
    },
    figure('startMiB', started, 'after its start'),
    figure('heldMiB', holding, `with ${heldLocks} held locks`),
    figure('releasedMiB', released, `after ${releasedLocks} more were taken and released`),
  ];
}

/** The names are long enough to serve as ids too. */
function namesOf(kind: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${kind}-${String(index).padStart(12, '0')}`);
}

/** Calls `act` for every item, with limited concurrency. */
async function each(all: readonly string[], act: (one: string) => Promise<void>): Promise<void> {
  const left = all.values();
  const caller = async (): Promise<void> => {
    for (const one of left) await act(one);
  };
  await Promise.all(Array.from({ length: callers }, caller));
}
