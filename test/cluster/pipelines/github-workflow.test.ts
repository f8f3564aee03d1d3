/** Runs the `run` steps of the guide's workflow with the real Helm. Node and Helm are installed, so actions are left out. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { load } from 'js-yaml';
import { expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { findHelm } from '../../../harness/helm/helm.ts';
import { useFixture } from '../../support/fixture.ts';
import { GITHUB, type Step } from './ci-systems.ts';
import { Job } from './job.ts';
import { packInto } from './package.ts';
import { RESERVATIONS } from './runner.ts';
import { completeHook, installChart, untilHook } from './web-chart.ts';

type Variables = Record<string, string>;

interface Workflow {
  jobs: {
    deploy: {
      env: Variables;
      steps: { name?: string; run?: string; if?: string; env?: Variables }[];
    };
  };
}

const fixture = useFixture();
const { deploy } = (load(codeBlockWith(RESERVATIONS, 'runs-on:')) as Workflow).jobs;
const NEXT_RUN = 'leasehold exec prod -- helm status web -o json';

/** Runs the steps before `Reserve`. The test's own leasehold and kubeconfig are hidden from the workflow. */
async function setUpJob() {
  const runner = await installChart(fixture(), await findHelm());
  const inRunner = (path: string): string => join(runner.directory, path);
  await packInto(runner, 'ci');
  await rm(inRunner('bin/leasehold'));
  await runner.write('temp/env', '');
  const contexts: Variables = {
    'github.repository_id': '7',
    'github.run_id': '1',
    'secrets.KUBECONFIG': await readFile(inRunner('kubeconfig'), 'utf8'),
  };
  const evaluate = (variables: Variables = {}): Variables =>
    Object.fromEntries(
      Object.entries(variables).map(([name, value]) => [
        name,
        value.replace(/\$\{\{ (\S+) \}\}/g, (_, key: string) => contexts[key] ?? ''),
      ]),
    );
  const job = new Job(runner, {
    KUBECONFIG: inRunner('missing'),
    RUNNER_TEMP: inRunner('temp'),
    GITHUB_ENV: inRunner('temp/env'),
    npm_config_prefix: runner.directory,
    npm_config_offline: 'true',
    ...evaluate(deploy.env),
  });

  const start = async (name: string): Promise<Step> => {
    const step = deploy.steps.find((candidate) => candidate.name === name);
    if (step?.run === undefined) throw new Error(`the workflow has no step ${name}`);
    const exported = (await readFile(inRunner('temp/env'), 'utf8')).matchAll(/^(\w+)=(.*)$/gm);
    for (const [, key = '', value = ''] of exported) job.variables[key] = value;
    Object.assign(job.variables, evaluate(step.env));
    return GITHUB.start(job, step.run);
  };
  const run = async (name: string): Promise<string> => {
    const { code, output, errors } = await (await start(name)).program.finished;
    expect(code, output + errors).toBe(0);
    return output;
  };
  await run('Install leasehold');
  await run('Write the kubeconfig');
  return { runner, job, start, run };
}

/** Cancels the job while Helm upgrades, and resolves when the last step waits for Helm. */
async function cancelDeployment() {
  const { runner, job, start, run } = await setUpJob();
  await run('Reserve');
  const step = await start('Deploy');
  await untilHook(fixture(), 'post-upgrade');
  const next = runner.start(NEXT_RUN);
  await runner.untilWaiters('prod', 1);
  await step.cancel();
  const last = await start('Unreserve');
  await job.untilBlockedOnFileLock();
  return { runner, job, run, next, last };
}

test('only the last step runs after a failure or a cancellation', () => {
  expect(deploy.steps.filter(({ run }) => run).map((step) => [step.name, step.if])).toEqual([
    ['Install leasehold', undefined],
    ['Write the kubeconfig', undefined],
    ['Reserve', undefined],
    ['Deploy', undefined],
    ['Test', undefined],
    ['Unreserve', 'always()'],
  ]);
});

test('a run deploys, tests and frees the lock', async () => {
  const { run } = await setUpJob();
  await run('Reserve');
  const deployed = run('Deploy');
  await untilHook(fixture(), 'post-upgrade');
  await completeHook(fixture(), 'post-upgrade');
  await deployed;
  expect(await run('Test')).toBe('smoke test passed\n');
  expect(await fixture().lease('prod')).toBeDefined();
  await run('Unreserve');
  expect(await fixture().lease('prod')).toBeUndefined();
});

test('a run that is cancelled while it waits leaves the queue, and reserves nothing', async () => {
  const { runner, start, run } = await setUpJob();
  await runner.run('leasehold reserve prod --owner alice');
  const step = await start('Reserve');
  await runner.untilWaiters('prod', 1);
  await step.cancel();
  await run('Unreserve');
  expect(await step.program.finished).toMatchObject({ output: '' });
  await runner.run('leasehold unreserve prod --owner alice');
  expect(await fixture().lease('prod')).toBeUndefined();
});

test('a cancelled upgrade finishes before the next run gets the lock', async () => {
  const { next, last } = await cancelDeployment();
  await completeHook(fixture(), 'post-upgrade');
  expect(JSON.parse((await next.finished).output)).toMatchObject({
    version: 2,
    info: { status: 'deployed' },
  });
  expect(await last.program.finished).toMatchObject({ code: 0 });
});

test('if the job ends before Helm, the lock stays reserved until a re-run frees it', async () => {
  const { runner, job, run, next, last } = await cancelDeployment();
  job.killAll();
  await last.program.finished;
  expect(await runner.run('leasehold describe prod')).toContain('run-7-1');
  expect(await runner.run('helm status web')).toContain('pending-upgrade');
  expect(next.output).toBe('');

  const rollback = runner.start('helm rollback web');
  await untilHook(fixture(), 'pre-rollback');
  await completeHook(fixture(), 'pre-rollback');
  expect(await rollback.finished).toMatchObject({ code: 0 });
  await run('Reserve');
  await run('Unreserve');
  expect(JSON.parse((await next.finished).output)).toMatchObject({ info: { status: 'deployed' } });
});
