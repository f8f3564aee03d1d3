import { expect, test } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { failure } from '../support/diagnostics.ts';

const CALLS: Record<string, (client: Leasehold, value: number) => unknown> = {
  shards: (client, count) => client.shards('x', { count }),
  semaphore: (client, permits) => client.semaphore('x', { permits }),
  'server.semaphore': (client, permits) => client.server('s').semaphore('x', { permits }),
  acquire: (client, permits) => client.semaphore('x', { permits: 5 }).acquire({ permits }),
  resize: (client, permits) => client.semaphore('x', { permits: 5 }).resize(permits),
  barrier: (client, parties) => client.barrier('x', { parties }),
  latch: (client, count) => client.latch('x', { count }),
  countDown: (client, n) => client.latch('x', { count: 5 }).countDown(n),
  election: (client, priority) => client.election('x', { priority }),
  job: (client, retries) => client.job('x', { every: '1h', atMost: '1m', retries }),
  add: (client, n) => client.counter('x').add(n),
  compareAndSet: (client, n) => client.counter('x').compareAndSet(0, n),
};

test.each(Object.entries(CALLS))(
  '%s names the type of a value that is no number',
  async (_, call) => {
    await using cluster = new TestCluster();
    const { leasehold } = cluster.process('a');
    for (const [value, text] of [
      ['3', 'the string "3"'],
      [3n, 'a bigint'],
      [[3], 'an array'],
      [2.5, ' 2.5'],
    ] as const) {
      const result = Promise.resolve().then(() => call(leasehold, value as number));
      await expect(result).rejects.toThrow(failure('INVALID_ARGUMENT', text));
    }
  },
);

test.each([
  ['0 3 * * * # nightly', 'remove the comment'],
  ['0 3 * * MON#2\t#monthly', 'remove the comment'],
  ['@daily # at midnight', 'remove the comment'],
  ['0 9 - 17 * * *', "has a space inside a field: write '0 9-17 * * *'"],
  ['0 3, 15 * * *', "has a space inside a field: write '0 3,15 * * *'"],
  ['0 0 3 * * MON - FRI', "write '0 0 3 * * MON-FRI'"],
  ['0 3 * * * root backup', 'give minute, hour'],
  [null, 'cron is null: give a string'],
  [5, 'cron is a number: give a string'],
])('the cron value %j is rejected with the advice: %s', async (cron, advice) => {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('a');
  expect(() => leasehold.job('x', { cron: cron as string, atMost: '1m' })).toThrow(
    failure('INVALID_ARGUMENT', advice),
  );
});
