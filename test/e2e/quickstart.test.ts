import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { eventually } from '../../harness/process/program.ts';
import { runCommand } from '../../harness/node/command.ts';
import { helm, helmPath } from '../../harness/pods/operator.ts';
import { deployExample, suggestCommands } from '../../harness/pods/quickstart.ts';
import { eventsIn } from './locking-pods.ts';
import { useWorld } from './use-world.ts';

const world = useWorld();

afterEach(async () => {
  const { client, namespace } = world();
  await helm(world(), 'uninstall', namespace, '--ignore-not-found');
  // The chart keeps its ClusterRoles after an uninstall.
  const selector = `labelSelector=app.kubernetes.io%2Finstance%3D${namespace}`;
  await client.expect('DELETE', `/apis/rbac.authorization.k8s.io/v1/clusterroles?${selector}`);
});

/** Waits until one of these Pods has the leader's label, and returns its name. */
function leaderAmong(pods: readonly string[]): Promise<string> {
  return eventually('a Pod with the leader label', async () => {
    const labelled = await world().podsOf('leasehold.dev/leader=tickets');
    return labelled.find((name) => pods.includes(name));
  });
}

test('`npm run kind` deploys three replicas and Pods that take turns, can deploy them again, and suggests commands that work', async () => {
  const { surroundings, namespace } = world();
  const target = { ...surroundings, helm: await helmPath(world()), namespace };
  // Limit the operator to this namespace, so that it does not race with the operators of other tests.
  await deployExample(target, [namespace]);
  const previous = await world().podsOf('app.kubernetes.io/component=operator');
  previous.push(...(await world().pods('tickets')));
  expect(previous).toHaveLength(5);

  await deployExample(target, [namespace]);
  await eventually('the replacement of all Pods', async () =>
    (await world().podsOf('')).every((name) => !previous.includes(name)),
  );
  const pods = await world().pods('tickets');
  expect(pods).toHaveLength(3);
  const leader = await leaderAmong(pods);

  await using plugins = await mkdtempDisposable(join(tmpdir(), "leasehold's plugins "));
  const lines = (await suggestCommands(target, plugins.path)).split('\n');
  const exports = lines.filter((line) => line.includes('export '));
  const commands = lines.slice(exports.length);
  const path = `PATH=${dirname(surroundings.kubectl)}:${process.env.PATH ?? ''}`;
  const runNext = async (): Promise<string> => {
    const command = commands.shift()?.trim() ?? 'false';
    const output = await runCommand('env', path, 'sh', '-ec', [...exports, command].join('\n'));
    process.stdout.write(`$ ${command}\n${output}`);
    return output;
  };

  await eventually('the lock to pass from one Pod to another', async () => {
    const events = await eventsIn(world());
    const holders = await world().podsOf('leasehold.dev/lock');
    const acquired = events.filter(({ reason }) => reason === 'LockAcquired');
    return acquired.filter(({ pod }) => holders.includes(pod)).length >= 2;
  });
  expect(await runNext()).toMatch(/^backup-.* SchedulingGated /m);
  expect(await runNext()).toMatch(/ LockAcquired +Pod\/backup-/);
  expect(await runNext()).toMatch(new RegExp(`^${leader} .* Running .* tickets$`, 'm'));
  expect(await runNext()).toMatch(new RegExp(`^tickets +${leader}`, 'm'));
  expect(await runNext()).toMatch(new RegExp(`^tickets .*${leader}`, 'm'));
  expect(await runNext()).toContain(`"${leader}" deleted`);
  const successor = await leaderAmong(await world().pods('tickets'));
  expect(successor).not.toBe(leader);
  expect(await runNext()).toMatch(new RegExp(`^tickets .*${successor}`, 'm'));
  expect(commands).toEqual([]);
});
