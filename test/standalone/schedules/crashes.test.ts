import { describe, expect, it } from 'vitest';
import type { JobOptions } from '../../../src/index.ts';
import { JobReplicas } from '../support/world/job-replicas.ts';
import { SidecarPod } from '../support/world/sidecars.ts';

const TICK = '01T01:00';
const HOURLY = { cron: '0 * * * *' };

describe.each([15_000, 60_000, 300_000])(
  'after a crash during a run, with a TTL of %i ms',
  (ttl) => {
    async function crashed(options: Partial<JobOptions> = {}): Promise<JobReplicas> {
      const replicas = new JobReplicas({ ttl, ...options });
      const { process } = replicas.start({ isSlow: true });
      await replicas.advanceTo('01T01:00:01');
      process.crash();
      return replicas;
    }

    it.each(['last', 'skip'] as const)(
      'the next tick runs once, at most a TTL late, with catchUp %s',
      { tags: 'long' },
      async (catchUp) => {
        const replicas = await crashed({ ...HOURLY, catchUp });
        replicas.start();
        replicas.start({ ttl: 15_000 });
        await replicas.advanceTo('01T02:00:01');
        await replicas.cluster.advance(ttl);
        expect(replicas.ticks).toEqual([TICK, '01T02:00']);
      },
    );

    it('a sidecar runs the next tick', async () => {
      const replicas = await crashed(HOURLY);
      await replicas.advanceTo('01T02:00:01');
      const pod = new SidecarPod(replicas.cluster, 'pod', `${ttl}ms`);
      expect(await pod.request('POST /jobs/report?every=1h&atMost=1m')).toMatchObject({
        status: 200,
      });
    });

    it.each([
      ['30s', '01T01:00:01'],
      ['30s', '01T01:00:29'],
      ['10m', '01T01:00:01'],
      ['10m', '01T01:09:59'],
    ] as const)(
      'a retry begins within two TTLs: atMost %s, crash at %s',
      { tags: 'long' },
      async (atMost, time) => {
        const replicas = new JobReplicas({ ttl, atMost, retries: 3 });
        const { process } = replicas.start({ isSlow: true });
        await replicas.advanceTo('01T01:00:00.500');
        replicas.start();
        replicas.start();
        await replicas.advanceTo(time);
        process.crash();
        await replicas.cluster.advance(2 * ttl);
        expect(replicas.ticks).toEqual([TICK, TICK]);
      },
    );

    it(
      'the retry gets all of atMost, and the job is not reported meanwhile',
      { tags: 'long' },
      async () => {
        const replicas = await crashed({ retries: 1 });
        const { process } = replicas.start({ isSlow: true });
        await replicas.advanceTo('01T01:10:10');
        expect(replicas.problems()).toEqual([]);
        await replicas.advanceTo('01T01:30');
        const end = process.events.filter((event) => event.type === 'run-failed');
        expect(end).toMatchObject([{ outcome: 'lost' }, { outcome: 'timed-out', ranMs: 600_000 }]);
      },
    );

    it('tryRun() in a new process retries the run after two TTLs', async () => {
      const replicas = await crashed({ retries: 1, atMost: '30s' });
      await replicas.cluster.advance(2 * ttl + 2_000);
      const { job, work } = replicas.create();
      await replicas.cluster.settled(job.tryRun(work));
      expect(replicas.ticks).toEqual([TICK, TICK]);
    });

    it('tryRun() returns undefined if it is too late for the retry', async () => {
      const replicas = await crashed({ retries: 1 });
      await replicas.advanceTo('01T01:30');
      const { job, work } = replicas.create();
      expect(await replicas.cluster.settled(job.tryRun(work))).toBeUndefined();
    });

    it('a job without retries is reported as failing until it is triggered', async () => {
      const replicas = await crashed();
      await replicas.advanceTo('01T01:12');
      expect(replicas.problems()[0]?.cause).toContain('has died or stopped responding');
      const { job } = replicas.start();
      await replicas.cluster.settled(job.trigger());
      await replicas.cluster.advance(ttl + 1_000);
      expect(replicas.ticks).toHaveLength(2);
      expect(replicas.problems()).toEqual([]);
    });
  },
);

it('a run that has lost its session is retried even if atMost has just passed', async () => {
  const replicas = new JobReplicas({ ttl: 15_000, atMost: '20s', retries: 1 });
  const { process } = replicas.start({ isSlow: true });
  await replicas.advanceTo('01T01:00:01');
  process.disconnect();
  await replicas.advanceTo('01T01:00:30');
  process.reconnect();
  await replicas.advanceTo('01T01:02');
  expect(replicas.ticks).toEqual([TICK, TICK]);
});
