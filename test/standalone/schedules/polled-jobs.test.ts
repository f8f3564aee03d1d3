import { describe, expect, it, vi } from 'vitest';
import { lineOf } from '../../../src/client/log.ts';
import { JobReplicas } from '../support/world/job-replicas.ts';

/** Returns the methods of the requests for the job and for other processes' sessions, from now on. */
function watchRequests({ cluster }: JobReplicas, user: string): () => string[] {
  const handle = vi.spyOn(cluster.handler, 'handle');
  return () =>
    handle.mock.calls
      .map(([request]) => request)
      .filter((request) => !`${request.url} ${String(request.body)}`.includes(`${user}-`))
      .filter((request) => cluster.handler.authenticate(request)?.username === user)
      .map(({ method }) => method);
}

describe('the requests of tryRun', () => {
  it('are one GET if nothing is due, also for a new job object', async () => {
    const replicas = new JobReplicas();
    const first = replicas.create();
    await replicas.cluster.settled(first.job.tryRun(first.work));
    const { job, work, process } = replicas.create();
    const requests = watchRequests(replicas, process.name);
    for (let call = 0; call < 3; call += 1) await replicas.cluster.settled(job.tryRun(work));
    expect(requests()).toEqual(['GET', 'GET', 'GET']);
  });

  it('include one GET of the session per minute beside a long run', async () => {
    const replicas = new JobReplicas({ ttl: 15_000 });
    const first = replicas.create({ isSlow: true });
    first.job.tryRun(first.work).catch(() => undefined);
    await replicas.cluster.advance('1m');
    const { job, work, process } = replicas.create();
    const requests = watchRequests(replicas, process.name);
    for (let call = 0; call < 10; call += 1) {
      await replicas.cluster.settled(job.tryRun(work));
      await replicas.cluster.advance('5s');
    }
    expect(requests()).toHaveLength(11);
  });

  it('read the job only once for a run', async () => {
    const replicas = new JobReplicas();
    const { job, work, process } = replicas.create();
    await replicas.cluster.settled(job.tryRun(work));
    await replicas.advanceTo('01T01:01');
    const handle = vi.spyOn(replicas.cluster.handler, 'handle');
    await replicas.cluster.settled(job.tryRun(work));
    const forJob = handle.mock.calls.filter(([{ url }]) => url.includes('/leases/report'));
    expect(forJob.map(([{ method }]) => method)).toEqual(['GET', 'PUT', 'PUT']);
    expect(process.events.filter(({ type }) => type === 'run-ended')).toHaveLength(2);
  });
});

it('a process that is not new does not wait beside a live run with retries', async () => {
  const replicas = new JobReplicas({ retries: 1, ttl: 15_000 });
  const [first, other] = [replicas.create({ isSlow: true }), replicas.create()];
  first.job.tryRun(first.work).catch(() => undefined);
  await replicas.cluster.advance('1m');
  const before = replicas.cluster.now;
  expect(await replicas.cluster.settled(other.job.tryRun(other.work))).toBeUndefined();
  expect(replicas.cluster.now - before).toBeLessThan(500);
});

it('new processes that call less often than the job ticks warn once a day', async () => {
  const replicas = new JobReplicas({ every: '1h' });
  for (let call = 0; call < 12; call += 1) {
    const replica = replicas.create();
    await replicas.cluster.settled(replica.job.tryRun(replica.work));
    await replicas.stop(replica);
    await replicas.cluster.advance('4h');
  }
  const lines = replicas.losses().map(lineOf);
  expect(lines).toHaveLength(11);
  expect(lines.filter(([level]) => level === 'warn')).toEqual([
    ['warn', expect.stringContaining('Call the job at least once per tick')],
    ['warn', expect.stringContaining('2026-01-02T')],
  ]);
});

it('doctor says that the tick of a failed run is queued, and what runs it', async () => {
  const replicas = new JobReplicas();
  const { job } = replicas.create();
  await replicas.advanceTo('01T01:01');
  const failing = job.tryRun(() => Promise.reject(new Error('no paper')));
  await replicas.cluster.settled(failing.catch(() => undefined));
  await replicas.cluster.settled(job.trigger({ tick: '2026-01-01T01:00:00Z' }));
  await replicas.advanceTo('01T01:30');
  const [problem] = replicas.problems();
  expect(problem?.cause).toContain('its tick is queued');
  expect(problem?.remedy[0]?.text).toContain('start the program yourself');
  await replicas.cluster.settled(job.tryRun(() => undefined));
  expect(replicas.problems()).toEqual([]);
});
