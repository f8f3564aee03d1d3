import { setTimeout as sleep } from 'node:timers/promises';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { median, sum } from '../../harness/util/statistics.ts';
import type { SteadyReport } from './steady-load.ts';
import { Servers } from './servers.ts';

const replicas = 3;
const updates = 7;
/** The minimum time that the kubelet and the controllers need to notice that a Pod is ready. */
const readyMilliseconds = 300;
const settledMilliseconds = 3_000;

/** Measures the longest wait for a free lock during a rolling update of the servers. */
export async function replaced(testbed: Testbed): Promise<Figure[]> {
  await using servers = await Servers.start(testbed, 'replaced', replicas);
  const client = await servers.worker('steady-worker.ts');
  await client.call('begin');
  await sleep(settledMilliseconds);
  // Discard the warm-up results. The first request for each partition is slow, because the lock server must first write
  // to the API server.
  await client.call('told');
  await sleep(settledMilliseconds);
  const quiet = await client.call<SteadyReport>('told');
  const reports: SteadyReport[] = [];
  while (reports.length < updates) {
    // Like a Deployment, start a new server before stopping an old one.
    for (const old of servers.processes) {
      await servers.add();
      await servers.untilReady();
      await sleep(readyMilliseconds);
      await servers.end(old);
    }
    await sleep(readyMilliseconds);
    reports.push(await client.call<SteadyReport>('told'));
  }
  const longest = reports.map((update) => update.longest);
  const each = longest.map((ms) => ms.toFixed(0)).join(', ');
  return [
    {
      name: 'updateMs',
      value: median(longest),
      meaning: `longest wait while 3 servers are replaced: ${each}; ${quiet.longest.toFixed(0)} before`,
    },
    {
      name: 'updateLost',
      value: sum(reports.map(({ lost }) => lost)),
      atMost: 0,
      meaning: 'held locks lost during the updates, of 16',
    },
  ];
}
