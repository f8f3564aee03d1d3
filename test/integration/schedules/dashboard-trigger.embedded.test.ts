import { expect, test } from 'vitest';
import { runTrigger } from '../../../src/admin/commands/trigger/run.ts';
import { RepairRun } from '../../../src/admin/repair/repair-run.ts';
import { clusterOf } from '../../../src/testing/connect-to-server.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';

class QuietRun extends RepairRun {
  readonly said: string[] = [];

  override line(text = ''): void {
    this.said.push(text);
  }
}

test('a dialog that triggers a running job ends at once, and the run follows', async () => {
  await using server = await ApiServer.start();
  await using leasehold = await connectToServer(server, { identity: 'worker' });
  const job = leasehold.job('report', { cron: '0 0 1 1 *', atMost: '5m' });
  const gate: PromiseWithResolvers<void> = Promise.withResolvers();
  let runs = 0;
  void job.run(() => ((runs += 1), gate.promise));
  await job.trigger();
  await expect.poll(() => runs, { timeout: 30_000 }).toBe(1);

  const cluster = clusterOf(server);
  const run = new QuietRun(cluster, { yes: true });
  const code = await runTrigger('report', { dialog: (work) => work(run) });
  cluster.transport.close();
  gate.resolve();
  expect([code, run.said.at(-1)]).toEqual([0, expect.stringMatching(/after the run in worker/)]);
  await expect.poll(() => runs, { timeout: 30_000 }).toBe(2);
});
