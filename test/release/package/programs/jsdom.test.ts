import { strictEqual } from 'node:assert';
import { connect } from 'leasehold';
import { TestCluster } from 'leasehold/testing';

/** The global `test` of Jest or Vitest. */
declare function test(name: string, run: () => Promise<void>, timeoutMs: number): void;

test('works with the globals of jsdom', async () => {
  const cluster = new TestCluster();
  await cluster.process('first').leasehold.lock('jsdom').acquire();
  strictEqual(cluster.holders('jsdom').join(), 'first');

  const leasehold = await connect();
  strictEqual(await leasehold.lock('jsdom').run(({ name }) => name), 'jsdom');
  await leasehold.close();
}, 60_000);
