import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { Job } from './job.ts';
import { createRunner, type Runner } from './runner.ts';

const fixture = useFixture();
const TTL_SECONDS = 15;

async function killHolder(ttl: string): Promise<Runner> {
  const runner = await createRunner(fixture(), {});
  const job = new Job(runner);
  const holder = job.start(`leasehold exec web --ttl ${ttl} -- sh -c 'echo up; read line'`);
  await holder.printed(/up/);
  job.killAll();
  await holder.finished;
  return runner;
}

async function overdueSeconds(): Promise<number> {
  const { holders } = await fixture().json<{ holders: [{ sessionRemainingSeconds: number }] }>(
    0,
    'describe',
    'web',
  );
  return -holders[0].sessionRemainingSeconds;
}

test.each(['--timeout 30m', '--try'])(
  'a run with %s waits a whole TTL, although the holder was killed two TTLs ago',
  async (flag) => {
    const runner = await killHolder(`${TTL_SECONDS}s`);
    await expect.poll(overdueSeconds, { interval: 2_000 }).toBeGreaterThan(TTL_SECONDS + 1);
    const start = performance.now();
    expect(await runner.run(`leasehold exec web ${flag} -- echo next`)).toBe('next\n');
    expect(performance.now() - start).toBeGreaterThanOrEqual(TTL_SECONDS * 1_000);
  },
);

test('soon after a holder was killed, --try exits with 75 until release --force frees the lock', async () => {
  const runner = await killHolder('1h');
  const attempt = 'leasehold exec web --try -- echo next';
  expect(await runner.start(attempt).finished).toMatchObject({ code: 75 });
  await runner.run('leasehold release web --force --yes');
  expect(await runner.run(attempt)).toBe('next\n');
});
