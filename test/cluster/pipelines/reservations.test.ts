import { describe, expect, test } from 'vitest';
import { isAlive } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';
import { GITHUB, GITLAB_KUBERNETES, JENKINS, type CiSystem } from './ci-systems.ts';
import { installFakeHelm } from './fake-helm.ts';
import { Job } from './job.ts';
import { createRunner, reservationCommand } from './runner.ts';

const fixture = useFixture();

test('a pipeline keeps its reservation while the API server stalls, and the next run follows it', async () => {
  const runner = await createRunner(fixture(), {});
  await runner.write('first.sh', reservationCommand('leasehold reserve prod'));
  await runner.write('last.sh', reservationCommand('leasehold unreserve prod'));
  const token = await runner.run('env RUN_ID=1 sh first.sh');
  const next = runner.start('env RUN_ID=2 sh first.sh');
  await next.printedToStderr(/reservation of run-1/);
  await runner.stallApiServer();
  expect(await runner.run('env RUN_ID=1 sh first.sh')).toBe(token);
  expect(next.output).toBe('');
  await runner.run('env RUN_ID=1 sh last.sh');
  expect(BigInt((await next.finished).output)).toBeGreaterThan(BigInt(token));
});

describe.each([
  ['GitHub Actions', GITHUB],
  ["GitLab's Kubernetes executor", GITLAB_KUBERNETES],
  ['Jenkins', JENKINS],
])('after a cancellation on %s', (_, system: CiSystem) => {
  /** Cancels the step that runs the tool, and starts the last step. */
  async function cancelReservedRun(toolStep: string, lastStep: string) {
    const runner = await createRunner(fixture(), {});
    const helm = await installFakeHelm(runner);
    const job = new Job(runner, { RUN_ID: '1' });
    // The test's directory replaces /tmp, so that tests share no file lock.
    const start = (script: string) => system.start(job, script.replace('/tmp/', './'));
    const first = await start(reservationCommand('leasehold reserve prod'));
    expect(await first.program.finished).toMatchObject({ code: 0 });
    const step = await start(toolStep);
    const next = await helm.queueNextRun('prod');
    await step.cancel();
    return { helm, next, last: (await start(lastStep)).program, job };
  }

  test('a plain unreserve passes the lock on while the tool runs', async () => {
    const { next } = await cancelReservedRun(
      'helm',
      reservationCommand('leasehold unreserve prod'),
    );
    expect(await next.finished).toMatchObject({ output: 'alive\nnext\n' });
  });

  test('with flock, unreserve waits until the tool has exited', async () => {
    const { helm, next, last, job } = await cancelReservedRun(
      reservationCommand('flock \\S+ helm'),
      reservationCommand('flock \\S+ leasehold'),
    );
    await job.untilBlockedOnFileLock();
    expect(isAlive(await helm.started())).toBe(true);
    await helm.finish();
    expect(await next.finished).toMatchObject({ output: 'next\n' });
    expect(await last.finished).toMatchObject({ code: 0 });
  });
});
