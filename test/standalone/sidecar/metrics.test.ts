import { expect, it } from 'vitest';
import { SidecarMetrics } from '../../../src/sidecar/metrics.ts';

it('the runs of all jobs after the first 100 share one series', async () => {
  const { meters, registry } = new SidecarMetrics(0);
  const run = { tick: '', attempt: '', outcome: 'done', ranMs: 1, confirmed: true } as const;
  for (const id of [...Array(150).keys(), 0])
    meters.recordRun({ type: 'run-ended', schedule: `report-${id}`, ...run }, 1);
  const counts = (await registry.metrics()).matchAll(
    /^leasehold_job_run_seconds_count\{leasehold_job="(.*?)".* (\d+)$/gm,
  );
  const byJob = new Map(Array.from(counts, ([, job, count]) => [job, Number(count)]));
  expect([byJob.size, byJob.get('report-0'), byJob.get('')]).toEqual([101, 2, 50]);
});
