/** An outage must not withhold the result of finished work, nor make the process forget its release. */
import { describe, expect, test } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

type Run = (client: Leasehold, work: () => string) => Promise<string | undefined>;

const RUNS: Record<string, Run> = {
  'lock.run': (client, work) => client.lock('x').run(work),
  'lock.tryRun': async (client, work) => (await client.lock('x').tryRun(work))?.value,
  'semaphore.run': (client, work) => client.semaphore('x', { permits: 1 }).run(work),
  'lockAll.run': (client, work) => client.lockAll(['x', 'y']).run(work),
};

describe.each(Object.entries(RUNS))('if an outage begins in the work of %s', (_, run) => {
  async function finishInOutage(cluster: TestCluster) {
    const process = cluster.process('a', { ttl: '5m' });
    let endedAt = NaN;
    const work = (): string => {
      process.disconnect();
      endedAt = cluster.now;
      return 'report';
    };
    const result = await cluster.settled(run(process.leasehold, work));
    return { process, result, waitedMs: cluster.now - endedAt };
  }

  test('the call resolves after 5 s, and the lock is released after the outage', async () => {
    await using cluster = new TestCluster();
    const { process, result, waitedMs } = await finishInOutage(cluster);
    expect([result, waitedMs, cluster.holders('x')]).toEqual(['report', 5_000, ['a']]);
    process.reconnect();
    await cluster.advance('10s');
    expect(cluster.holders('x')).toEqual([]);
  });

  test('close() waits for the release', async () => {
    await using cluster = new TestCluster();
    const { process } = await finishInOutage(cluster);
    const left = process.leasehold.close().then(() => cluster.holders('x'));
    await cluster.advance('2s');
    process.reconnect();
    expect(await cluster.settled(left)).toEqual([]);
  });
});
