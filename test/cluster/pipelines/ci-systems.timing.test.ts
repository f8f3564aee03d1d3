/** Cancels the guide's first command on each CI system of its table. The imitations have the real systems' timeouts. */
import { describe, expect, test } from 'vitest';
import { rows } from '../../../harness/docs/tables.ts';
import { findHelm } from '../../../harness/helm/helm.ts';
import { eventually, isAlive } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';
import {
  GITHUB,
  GITLAB_DOCKER,
  GITLAB_KUBERNETES,
  GITLAB_SHELL,
  JENKINS,
  SYSTEMD,
  buildkite,
  podStep,
  type CiSystem,
} from './ci-systems.ts';
import { installFakeHelm } from './fake-helm.ts';
import { Job } from './job.ts';
import { GUIDE, createRunner, guideCommand, stepOn } from './runner.ts';
import { completeHook, installChart, untilHook } from './web-chart.ts';

const fixture = useFixture();
const UPGRADE = guideCommand('leasehold exec web');

interface Row {
  readonly system: CiSystem;
  /** A cleanup for which the row promises enough time. */
  readonly cleanupMs: number;
  /** The last step of the job. */
  readonly lastStep?: string;
}

/** Every cleanup is longer than the 2 s that leasehold gives to leftover processes. */
const ROWS: Readonly<Record<string, Row>> = {
  'GitHub Actions': { system: GITHUB, cleanupMs: 5_000 },
  'GitLab, shell executor': { system: GITLAB_SHELL, cleanupMs: 12_000 },
  'GitLab, Docker executor': { system: GITLAB_DOCKER, cleanupMs: 4_000 },
  'GitLab, Kubernetes executor': {
    system: GITLAB_KUBERNETES,
    cleanupMs: 4_000,
    lastStep: 'leasehold exec web -- true',
  },
  Jenkins: { system: JENKINS, cleanupMs: 20_000 },
  Buildkite: { system: buildkite(), cleanupMs: 4_000 },
  Tekton: { system: podStep(), cleanupMs: 12_000 },
  'Argo Workflows': { system: podStep(60_000), cleanupMs: 33_000 },
  systemd: { system: SYSTEMD, cleanupMs: 12_000 },
};

/** Cancels a step while another run waits for its lock. Resolves when the job has ended and the tool has exited. */
async function cancelUpgrade({ system, cleanupMs, lastStep }: Row, script: string) {
  const runner = await createRunner(fixture(), {});
  const helm = await installFakeHelm(runner, cleanupMs);
  const job = new Job(runner);
  const step = await system.start(job, script);
  const pid = await helm.started();
  const next = await helm.queueNextRun('web');
  await step.cancel();
  if (lastStep) expect(await job.start(lastStep).finished).toMatchObject({ code: 0 });
  if (system.killsLeftovers) job.killAll();
  await eventually('the end of the tool', () => !isAlive(pid));
  return { events: helm.events(), next, job };
}

async function expectCleanupUnderLock(row: Row, script: string): Promise<string[]> {
  const { events, next } = await cancelUpgrade(row, script);
  expect(events.at(-1)).toBe('cleaned');
  await next.printed(/next/);
  expect(next.output).toBe('next\n');
  return events;
}

async function expectKilledCleanup(system: CiSystem, script: string) {
  const result = await cancelUpgrade({ system, cleanupMs: Infinity }, script);
  expect(result.events).not.toContain('cleaned');
  expect(result.next.output).not.toContain('alive');
  return result;
}

test('the table lists exactly the systems that are imitated', () => {
  expect(rows(GUIDE, 'system').map(([, name]) => name)).toEqual(Object.keys(ROWS));
});

describe('with the command of the table', () => {
  test.each(Object.entries(ROWS))(
    'on %s, the cleanup finishes before the next run starts',
    async (name, row) => {
      await expectCleanupUnderLock(row, stepOn(name, UPGRADE));
    },
  );

  test('on Buildkite, a raised grace period permits a longer cleanup', async () => {
    const row = { system: buildkite(60_000), cleanupMs: 12_000 };
    await expectCleanupUnderLock(row, `true\n${stepOn('Buildkite', UPGRADE)}`);
  });

  test('on Jenkins, the cleanup finishes if the tool itself is the command', async () => {
    const script = stepOn('Jenkins', UPGRADE).replace(/sh -c .*/, 'helm');
    const events = await expectCleanupUnderLock({ system: JENKINS, cleanupMs: 20_000 }, script);
    expect(events.filter((event) => event === 'SIGTERM').length).toBeGreaterThan(1);
  });

  test.each([
    ['GitHub Actions', GITHUB],
    ['GitLab, Kubernetes executor', GITLAB_KUBERNETES],
    ['Tekton', podStep()],
  ])('on %s, a longer cleanup is killed, and the lock stays taken', async (name, system) => {
    const { next, job } = await expectKilledCleanup(system, stepOn(name, UPGRADE));
    await eventually('the end of the job', () => job.processes().length === 0);
    expect(await fixture().waiters('web')).toBe(1);
    expect(next.output).toBe('');
  });

  test('on Buildkite, which kills only leasehold, a longer cleanup is killed before the lock expires', async () => {
    const script = stepOn('Buildkite', UPGRADE).replace('--timeout', '--ttl 20s --timeout');
    const { next } = await expectKilledCleanup(buildkite(), script);
    expect(await next.finished).toMatchObject({ output: 'next\n' });
  });

  test("on GitLab's Docker executor, a longer cleanup is killed", async () => {
    await expectKilledCleanup(GITLAB_DOCKER, stepOn('GitLab, Docker executor', UPGRADE));
  });

  test('a --cleanup-timeout within the grace period releases the lock', async () => {
    const script = stepOn('Tekton', UPGRADE).replace('--cleanup-timeout 5m', '');
    const { next } = await expectKilledCleanup(podStep(), script);
    await next.printed(/next/);
    expect(next.output).toBe('next\n');
  });
});

describe('with the real Helm and the command of the table', () => {
  async function cancelRealUpgrade(name: string, system: CiSystem) {
    const runner = await installChart(fixture(), await findHelm());
    const job = new Job(runner);
    const step = await system.start(job, stepOn(name, UPGRADE));
    await untilHook(fixture(), 'post-upgrade');
    await step.cancel();
    return { runner, job };
  }

  test("a rollback outlasts Jenkins' repeated SIGTERM", async () => {
    const { runner } = await cancelRealUpgrade('Jenkins', JENKINS);
    const next = runner.start('leasehold exec web -- helm status web -o json');
    await runner.untilWaiters('web', 1);
    await completeHook(fixture(), 'pre-rollback');
    expect(JSON.parse((await next.finished).output)).toMatchObject({
      info: { status: 'deployed', description: 'Rollback to 1' },
    });
  });

  test('a rollback that GitHub Actions kills blocks the next upgrade', async () => {
    const { runner, job } = await cancelRealUpgrade('GitHub Actions', GITHUB);
    job.killAll();
    expect(await runner.run('helm status web')).toContain('pending-rollback');
    const { errors } = await runner.start('helm upgrade web ./chart').finished;
    expect(errors).toContain('another operation (install/upgrade/rollback) is in progress');
  });
});

describe("without the shell's exec", () => {
  test.each([
    ['Jenkins', JENKINS, UPGRADE],
    ['Buildkite', buildkite(Infinity), `${UPGRADE}\ntrue`],
    ['Tekton and Argo Workflows', podStep(Infinity), UPGRADE],
    ['systemd', SYSTEMD, `sh -c "${UPGRADE}; true"`],
  ])('the cleanup is killed on %s', async (_, system, script) => {
    await expectKilledCleanup(system, script);
  });

  test('the tool gets no signal on GitHub Actions', async () => {
    const { events } = await expectKilledCleanup(GITHUB, UPGRADE);
    expect(events).toEqual(['started']);
  });
});

describe('a run that is cancelled on GitHub Actions while it waits', () => {
  async function cancelWaitingRun(script: string) {
    const runner = await createRunner(fixture(), {});
    const helm = await installFakeHelm(runner);
    await runner.run('leasehold reserve web --owner alice');
    const step = await GITHUB.start(new Job(runner), script);
    await runner.untilWaiters('web', 1);
    await step.cancel();
    return { runner, helm, step };
  }

  test('leaves the queue with the command of the table', async () => {
    const { helm, step } = await cancelWaitingRun(stepOn('GitHub Actions', UPGRADE));
    expect(await step.program.finished).toMatchObject({ signal: 'SIGINT' });
    expect(await fixture().waiters('web')).toBe(0);
    expect(helm.events()).toEqual([]);
  });

  test("still deploys without the shell's exec", async () => {
    const { runner, helm } = await cancelWaitingRun(UPGRADE);
    await runner.run('leasehold unreserve web --owner alice');
    await expect.poll(() => helm.events()).toEqual(['started']);
  });
});

test("on GitLab, the shell's exec skips the later lines of the script without an error", async () => {
  const job = new Job(await createRunner(fixture(), {}));
  const script = 'exec leasehold exec web -- echo first\necho second';
  const { program } = await GITLAB_SHELL.start(job, script);
  expect(await program.finished).toMatchObject({ code: 0, output: 'first\n' });
});
