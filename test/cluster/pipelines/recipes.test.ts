import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import type { Program } from '../../../harness/process/program.ts';
import { installed, needs } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';
import { RESERVATIONS, createRunner, type Runner } from './runner.ts';

const fixture = useFixture();
const JQ = installed('jq');
const LIST = { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['list'] };

const recipe = (text: string): string => codeBlockWith(RESERVATIONS, text);

/** Returns a runner with these scripts, which has only the permissions that the page names. */
async function runnerWith(scripts: Readonly<Record<string, string>>): Promise<Runner> {
  const runner = await createRunner(fixture(), {});
  const path = await fixture().user('pipeline', [...applicationRules(), LIST]);
  const config = JSON.parse(await readFile(path, 'utf8')) as {
    contexts: { context: { namespace?: string } }[];
  };
  for (const { context } of config.contexts) context.namespace = fixture().namespace;
  await runner.write('kubeconfig', JSON.stringify(config));
  for (const [name, text] of Object.entries(scripts)) await runner.write(name, text);
  return runner;
}

const isTaken = async (lock: string): Promise<boolean> =>
  (await fixture().lease(lock)) !== undefined;

needs(JQ).describe('the expiry', () => {
  const EXPIRE = recipe('heldSeconds');
  const SCRIPTS = { 'expire.sh': EXPIRE, 'expire-now.sh': EXPIRE.replace('8 * 3600', '0') };

  test('ends only a reservation of staging that is old enough', async () => {
    const runner = await runnerWith(SCRIPTS);
    await runner.run('leasehold reserve staging --owner "Alice Smith"');
    await runner.run('leasehold reserve prod --owner "Alice Smith"');
    await runner.run('bash expire.sh');
    expect(await isTaken('staging')).toBe(true);
    await runner.run('bash expire-now.sh');
    expect([await isTaken('staging'), await isTaken('prod')]).toEqual([false, true]);
  });

  test('succeeds if the lock is free, and leaves the hold of a program alone', async () => {
    const runner = await runnerWith(SCRIPTS);
    await runner.run('bash expire-now.sh');
    const holder = runner.start(`leasehold exec staging -- sh -c 'echo up; read line'`);
    await holder.printed(/up/);
    await runner.run('bash expire-now.sh');
    expect(await holder.goOn()).toMatchObject({ code: 0 });
  });

  test('fails without the verb list', async () => {
    const runner = await runnerWith(SCRIPTS);
    const expire = runner.start('bash expire.sh', await fixture().programEnvironment());
    expect(await expire.finished).toMatchObject({ code: 77 });
  });
});

describe('the pool', () => {
  const SCRIPTS = { 'take.sh': recipe('reserve test-pool'), 'return.sh': recipe('b test-pool') };

  test('gives each run an environment of its own, and queues the others', async () => {
    const runner = await runnerWith(SCRIPTS);
    const take = (id: string): Program => runner.start('sh take.sh', { RUN_ID: id });
    const [first, second] = await Promise.all([take('1').finished, take('2').finished]);
    expect([first.output, second.output].sort()).toEqual(['test-a\n', 'test-b\n']);
    const third = take('3');
    await runner.untilWaiters('test-pool', 1);
    const fourth = take('4');
    await runner.untilWaiters('test-pool', 2);

    await runner.run('sh return.sh', { RUN_ID: '2' });
    expect(await third.finished).toMatchObject({ code: 0, output: second.output });
    await runner.run('sh return.sh', { RUN_ID: '1' });
    expect(await fourth.finished).toMatchObject({ code: 0, output: first.output });
    await Promise.all(['3', '4'].map((id) => runner.run('sh return.sh', { RUN_ID: id })));
    for (const lock of ['test-a', 'test-b', 'test-pool']) expect(await isTaken(lock)).toBe(false);
  });

  test('exits with 75 if people have reserved all environments, and leaves them theirs', async () => {
    const runner = await runnerWith(SCRIPTS);
    for (const lock of ['test-a', 'test-b'])
      await runner.run(`leasehold reserve ${lock} --owner alice`);
    const take = runner.start('sh take.sh', { RUN_ID: '1' });
    expect(await take.finished).toMatchObject({ code: 75, output: '' });
    await runner.run('sh return.sh', { RUN_ID: '1' });
    const locks = await Promise.all(['test-a', 'test-b', 'test-pool'].map(isTaken));
    expect(locks).toEqual([true, true, false]);
  });
});

needs(JQ).describe('the deployment by the owner', () => {
  async function setUp() {
    const runner = await runnerWith({
      'pipeline.sh': recipe('ACTOR'),
      deploy: '#!/bin/sh\necho "$ACTOR" >> deployments\necho deploying\nread line\n',
    });
    return {
      runner,
      startAs: (actor: string): Program => runner.start('bash pipeline.sh', { ACTOR: actor }),
      deployments: () => readFile(join(runner.directory, 'deployments'), 'utf8'),
    };
  }

  test('passes the queue and keeps the reservation, while the runs of others wait', async () => {
    const { runner, startAs, deployments } = await setUp();
    await runner.run('leasehold reserve staging --owner alice');
    const bob = startAs('bob');
    await runner.untilWaiters('staging', 1);
    expect(await startAs('alice').goOn()).toMatchObject({ code: 0 });
    expect(await fixture().waiters('staging')).toBe(1);
    await runner.run('leasehold unreserve staging --owner alice');
    expect(await bob.goOn()).toMatchObject({ code: 0 });
    expect(await deployments()).toBe('alice\nbob\n');
  });

  test('overlaps no other deployment if the reservation ends meanwhile', async () => {
    const { runner, startAs, deployments } = await setUp();
    await runner.run('leasehold reserve staging --owner alice');
    const alice = startAs('alice');
    await alice.printed(/deploying/);
    await runner.run('leasehold unreserve staging --owner alice');
    const bob = startAs('bob');
    await runner.untilWaiters('staging-deploy', 1);
    expect(await deployments()).toBe('alice\n');
    expect(await alice.goOn()).toMatchObject({ code: 0 });
    expect(await bob.goOn()).toMatchObject({ code: 0 });
  });
});
