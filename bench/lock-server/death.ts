import { peerDeath, untilGranted } from '../peers/death.ts';
import { startPostgres } from '../../harness/databases/postgres.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { median, quantile } from '../../harness/util/statistics.ts';
import { holdSupervised } from '../recovery/hold-supervised.ts';
import { Servers } from './servers.ts';

const deaths = 25;

/** Kills a holder that runs under `leasehold run`, and measures the time until the next process holds the lock. */
export async function death(testbed: Testbed): Promise<Figure[]> {
  await using servers = await Servers.start(testbed, 'death', 2);
  await using postgres = await startPostgres();
  const waiter = await servers.worker('waiter.ts');
  const environment = { ...(await testbed.podEnvironment()), ...servers.environment };
  const [ours, theirs]: [number[], number[]] = [[], []];
  for (let count = 0; count < deaths; count += 1) {
    const name = `death-${count}`;
    theirs.push(await peerDeath(postgres, 'postgres-worker.ts', name));
    const holder = await holdSupervised(environment, name);
    await waiter.call('wait', name);
    ours.push(await untilGranted(waiter, name, holder.pid));
    await holder.ended;
  }
  const summaries = [ours, theirs].map(
    (times) => `${median(times).toFixed(1)} ms (p99 ${quantile(times, 0.99).toFixed(0)})`,
  );
  return [
    {
      name: 'death/postgres',
      value: median(ours) / median(theirs),
      atMost: 2.7,
      meaning: `time from the death of a holder under leasehold run to the next holder: ${summaries.join(' over ')}`,
    },
  ];
}
