/** The tests of the recipes in examples/pod-locks. */
import { join } from 'node:path';
import { expect } from 'vitest';
import { helm } from '../../harness/pods/operator.ts';
import type { World } from '../../harness/pods/world.ts';
import { eventually } from '../../harness/process/program.ts';
import {
  applyRecipe,
  finish,
  podsOfLock,
  RECIPES,
  untilTurn,
  untilWaitsFor,
} from './locking-pods.ts';

export async function testCronJobs(world: World): Promise<void> {
  await applyRecipe(world, 'cronjobs.yaml');
  const { running, gated } = await untilTurn(world, 'database', { running: 1, gated: 1 });
  const [first] = running;
  await untilWaitsFor(world, gated[0], first);
  expect(await world.kubectl('describe', 'pod', gated[0]?.metadata.name ?? '')).toMatch(
    new RegExp(`WaitingForLock .* waiting for lock database, held by Pod ${first.metadata.name}`),
  );
  // Otherwise the next scheduled runs would change the number of waiting Pods.
  await world.kubectl('patch', 'cronjob', 'backup', 'vacuum', '-p', '{"spec":{"suspend":true}}');
  await world.kubectl('create', 'job', 'manual', '--from', 'cronjob/backup');
  await untilTurn(world, 'database', { running: 1, gated: 2 });

  await finish(world, first);
  const [second] = (await untilTurn(world, 'database', { running: 1, gated: 1 })).running;
  expect(second.metadata.name).toBe(gated[0]?.metadata.name);
  await finish(world, second);
  const [third] = (await untilTurn(world, 'database', { running: 1, gated: 0 })).running;
  expect(third.metadata.name).toMatch(/^manual-/);
  await finish(world, third);
}

export async function testBackups(world: World): Promise<void> {
  const prefix = 'leasehold-team-';
  const teams = ['a', 'b', 'c'].map((team) => prefix + team);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => {
    await world.kubectl('delete', 'namespace', 'leasehold-backups', ...teams, '--wait=false');
  });
  await applyRecipe(world, 'backups.yaml');
  for (const team of teams) {
    await world.kubectl('create', 'job', 'now', '--from', 'cronjob/backup', '-n', team);
  }
  const { running, gated } = await untilTurn(world, 'storage', { running: 2, gated: 1 }, prefix);
  await untilWaitsFor(world, gated[0], running[0]);
  await finish(world, running[0]);
  const later = await untilTurn(world, 'storage', { running: 2, gated: 0 }, prefix);
  await Promise.all(later.running.map((pod) => finish(world, pod)));
}

export async function testSingleton(world: World): Promise<void> {
  await applyRecipe(world, 'singleton.yaml');
  const fenceOf = async (name: string): Promise<bigint> => {
    const [{ text }] = await world.logs.until(
      'a fencing token',
      (line) => line.pod === name && line.text.startsWith('started'),
    );
    return BigInt(/\d+$/.exec(text)?.[0] ?? 'none');
  };
  const [first] = (await untilTurn(world, 'importer', { running: 1, gated: 0 })).running;
  const firstFence = await fenceOf(first.metadata.name);

  await world.deletePod(first.metadata.name);
  await world.logs.until('the shutdown', ({ text }) => text === 'shutting down');
  const { gated } = await untilTurn(world, 'importer', { running: 1, gated: 1 });
  await untilWaitsFor(world, gated[0], first);
  await finish(world, first);
  const [second] = (await untilTurn(world, 'importer', { running: 1, gated: 0 })).running;
  expect(await fenceOf(second.metadata.name)).toBeGreaterThan(firstFence);

  await finish(world, second);
  await world.kubectl('rollout', 'restart', 'deployment/importer');
  await world.kubectl('rollout', 'status', 'deployment/importer', '--timeout', '150s');
  const { running } = await podsOfLock(world, 'importer');
  expect(running).toHaveLength(1);
  expect(running[0]?.metadata.name).not.toBe(second.metadata.name);
  for (const pod of running) await finish(world, pod);
}

export async function testMigrationHook(world: World): Promise<void> {
  const { image, python } = world.surroundings;
  const options = [
    ...['shop', join(RECIPES, 'migration-hook'), '--wait', '--timeout', '150s'],
    ...['--set', `image=${image},migration.image=${python}`],
    ...['--set', 'migration.command=echo started; sleep 2; echo finished'],
  ];
  await helm(world, 'install', ...options);
  const replicas = await world.podsOf('component=application');
  expect(replicas).toHaveLength(2);
  const untilBatchesAfter = (time: number): Promise<Run[]> =>
    eventually('a batch of each replica', async () => {
      const runs = await Promise.all(replicas.map((pod) => runsOf(world, pod)));
      return runs.every((ofPod) => ofPod.some(({ from }) => from > time)) ? runs.flat() : undefined;
    });
  await untilBatchesAfter(0);

  await helm(world, 'upgrade', ...options);
  const [hook = ''] = await world.podsOf('job-name=shop-migration');
  const [migration = { from: 0, until: Infinity }] = await runsOf(world, hook);
  const batches = await untilBatchesAfter(migration.until);
  expect(batches.filter(({ until }) => until <= migration.from)).not.toEqual([]);
  expect(
    batches.filter(({ from, until }) => from < migration.until && until > migration.from),
  ).toEqual([]);
}

interface Run {
  readonly from: number;
  readonly until: number;
}

/** Returns the periods between the log lines `started` and `finished` of a Pod, by the container runtime's clock. */
async function runsOf({ client, namespace }: World, pod: string): Promise<Run[]> {
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}/log?timestamps=true`;
  const log = await client.expect<string>('GET', path);
  return [...log.matchAll(/^(\S+) started\n(\S+) finished$/gm)].map(
    ([, from = '', until = '']) => ({
      from: Date.parse(from),
      until: Date.parse(until),
    }),
  );
}
